@rem "npm start" begins with "exec node", so that on Linux and macOS signals reach the node and not a shell.
@rem cmd has no exec and finds this file instead. The batch file in node_modules\.bin would unquote the arguments again.
@node_modules\node\bin\%*
