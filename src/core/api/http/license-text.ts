// Written by scripts/build/license-text.ts.
/** The text of `/licenses`. */
export const licenseText = `quolite is under the MIT licence:

MIT License

Copyright (c) 2026 The quolite authors

Permission is hereby granted, free of charge, to any person obtaining a copy
of this software and associated documentation files (the "Software"), to deal
in the Software without restriction, including without limitation the rights
to use, copy, modify, merge, publish, distribute, sublicense, and/or sell
copies of the Software, and to permit persons to whom the Software is
furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in all
copies or substantial portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR
IMPLIED, INCLUDING BUT NOT LIMITED TO THE WARRANTIES OF MERCHANTABILITY,
FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE
AUTHORS OR COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER
LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE, ARISING FROM,
OUT OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE
SOFTWARE.

It contains SQLite, which is in the public domain, and the packages below. The file third-party-licenses.txt of the release has
the texts of their licences. An executable also contains its runtime, Bun or Deno, under the licences that its makers list.

@aws-sdk/core                               Apache-2.0    Copyright 2018 Amazon.com, Inc. or its affiliates.
@aws-sdk/credential-provider-env            Apache-2.0    Copyright 2018-2020 Amazon.com, Inc. or its affiliates.
@aws-sdk/credential-provider-http           Apache-2.0
@aws-sdk/credential-provider-ini            Apache-2.0    Copyright 2018-2020 Amazon.com, Inc. or its affiliates.
@aws-sdk/credential-provider-login          Apache-2.0
@aws-sdk/credential-provider-process        Apache-2.0    Copyright 2019 Amazon.com, Inc. or its affiliates.
@aws-sdk/credential-provider-sso            Apache-2.0    Copyright 2019 Amazon.com, Inc. or its affiliates.
@aws-sdk/credential-provider-web-identity   Apache-2.0    Copyright 2019 Amazon.com, Inc. or its affiliates.
@aws-sdk/nested-clients                     Apache-2.0
@aws-sdk/signature-v4-multi-region          Apache-2.0    Copyright 2019 Amazon.com, Inc. or its affiliates.
@aws-sdk/token-providers                    Apache-2.0    Copyright 2018-2020 Amazon.com, Inc. or its affiliates.
@aws/lambda-invoke-store                    Apache-2.0
@bufbuild/protobuf                          (Apache-2.0 AND BSD-3-Clause) Copyright 2021-2026 Buf Technologies, Inc.
@codemirror/autocomplete                    MIT           Copyright (C) 2018-2021 by Marijn Haverbeke
@codemirror/commands                        MIT           Copyright (C) 2018-2021 by Marijn Haverbeke
@codemirror/lang-sql                        MIT           Copyright (C) 2018-2021 by Marijn Haverbeke
@codemirror/language                        MIT           Copyright (C) 2018-2021 by Marijn Haverbeke
@codemirror/state                           MIT           Copyright (C) 2018-2021 by Marijn Haverbeke
@codemirror/view                            MIT           Copyright (C) 2018-2021 by Marijn Haverbeke
@fontsource-variable/geist                  OFL-1.1       Copyright 2024 The Geist Project Authors
@fontsource/jetbrains-mono                  OFL-1.1       Copyright 2020 The JetBrains Mono Project Authors
@grpc/grpc-js                               Apache-2.0
@grpc/proto-loader                          Apache-2.0
@hono/node-server                           MIT           Copyright (c) 2022 - present, Yusuke Wada and Hono contributors
@js-sdsl/ordered-map                        MIT           Copyright (c) 2021 Zilong Yao
@lezer/common                               MIT           Copyright (C) 2018 by Marijn Haverbeke
@lezer/highlight                            MIT           Copyright (C) 2018 by Marijn Haverbeke
@lezer/lr                                   MIT           Copyright (C) 2018 by Marijn Haverbeke
@marijn/find-cluster-break                  MIT           Copyright (C) 2024 by Marijn Haverbeke
@noble/ciphers                              MIT           Copyright (c) 2022 Paul Miller
@noble/curves                               MIT           Copyright (c) 2022 Paul Miller
@noble/hashes                               MIT           Copyright (c) 2022 Paul Miller
@noble/post-quantum                         MIT           Copyright (c) 2024 Paul Miller
@opentelemetry/api                          Apache-2.0
@opentelemetry/core                         Apache-2.0
@opentelemetry/exporter-metrics-otlp-grpc   Apache-2.0
@opentelemetry/exporter-metrics-otlp-http   Apache-2.0
@opentelemetry/otlp-exporter-base           Apache-2.0
@opentelemetry/otlp-grpc-exporter-base      Apache-2.0
@opentelemetry/otlp-transformer             Apache-2.0
@opentelemetry/resources                    Apache-2.0
@opentelemetry/sdk-metrics                  Apache-2.0
@opentelemetry/semantic-conventions         Apache-2.0
@preact/signals                             MIT           Copyright (c) 2022-present Preact Team
@preact/signals-core                        MIT           Copyright (c) 2022-present Preact Team
@protobufjs/aspromise                       BSD-3-Clause  Copyright (c) 2016, Daniel Wirtz
@protobufjs/base64                          BSD-3-Clause  Copyright (c) 2016, Daniel Wirtz
@protobufjs/codegen                         BSD-3-Clause  Copyright (c) 2016, Daniel Wirtz
@protobufjs/eventemitter                    BSD-3-Clause  Copyright (c) 2016, Daniel Wirtz
@protobufjs/fetch                           BSD-3-Clause  Copyright (c) 2016, Daniel Wirtz
@protobufjs/float                           BSD-3-Clause  Copyright (c) 2016, Daniel Wirtz
@protobufjs/path                            BSD-3-Clause  Copyright (c) 2016, Daniel Wirtz
@protobufjs/pool                            BSD-3-Clause  Copyright (c) 2016, Daniel Wirtz
@protobufjs/utf8                            BSD-3-Clause  Copyright (c) 2016, Daniel Wirtz
@scure/base                                 MIT           Copyright (c) 2022 Paul Miller
@smithy/core                                Apache-2.0    Copyright 2019 Amazon.com, Inc. or its affiliates.
@smithy/credential-provider-imds            Apache-2.0    Copyright 2018-2020 Amazon.com, Inc. or its affiliates.
@smithy/node-http-handler                   Apache-2.0    Copyright 2018-2020 Amazon.com, Inc. or its affiliates.
@smithy/signature-v4                        Apache-2.0    Copyright 2018-2020 Amazon.com, Inc. or its affiliates.
@smithy/types                               Apache-2.0    Copyright 2019 Amazon.com, Inc. or its affiliates.
@sqlite.org/sqlite-wasm                     Apache-2.0
age-encryption                              BSD-3-Clause  Copyright 2023 The age Authors
asn1                                        MIT           Copyright (c) 2011 Mark Cavage,
aws4fetch                                   MIT           Copyright 2018 Michael Hart
bcrypt-pbkdf                                BSD-3-Clause  Copyright 1997 Niels Provos
bcryptjs                                    BSD-3-Clause  Copyright (c) 2012 Nevins Bartolomeo
bowser                                      MIT           Copyright (c) 2015 Dustin Diaz
entities                                    BSD-2-Clause  Copyright (c) Felix Böhm
fflate                                      MIT           Copyright (c) 2026 Arjun Barrett
hono                                        MIT           Copyright (c) 2021 - present, Yusuke Wada and Hono contributors
jose                                        MIT           Copyright (c) 2018 Filip Skokan
lodash.camelcase                            MIT           Copyright jQuery Foundation and other contributors
long                                        Apache-2.0
msgpackr                                    MIT           Copyright (c) 2020 Kris Zyp
preact                                      MIT           Copyright (c) 2015-present Jason Miller
protobufjs                                  BSD-3-Clause  Copyright (c) 2016, Daniel Wirtz
re2js                                       MIT           Copyright (c) 2023 Oleksii Vasyliev
safer-buffer                                MIT           Copyright (c) 2018 Nikita Skovoroda
saxen                                       MIT           Copyright (c) 2012 Vopilovskii Konstantin
ssh2                                        MIT           Copyright Brian White.
style-mod                                   MIT           Copyright (C) 2018 by Marijn Haverbeke
tweetnacl                                   Unlicense
w3c-keyname                                 MIT           Copyright (C) 2016 by Marijn Haverbeke
ws                                          MIT           Copyright (c) 2011 Einar Otto Stangvik
xxhash-wasm                                 MIT           Copyright © 2017 Michael Jungo
zod                                         MIT           Copyright (c) 2025 Colin McDonnell
`;
