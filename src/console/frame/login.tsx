import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { tokenMistake } from "../client/credentials.ts";
import { logIn, type Session } from "../client/session.ts";
import { useAction } from "../parts/action.ts";
import { Button, Fault } from "../parts/controls.tsx";
import { useFirstFocus } from "../parts/hooks.ts";

const endings = {
  forgotten: "the node has restarted, or the login has reached its limit of 12 hours",
  expired: "its token has expired",
  token: "its token has been withdrawn, or is no longer valid",
  password: "the password has been changed, or the user removed",
  permission: "you no longer have the permission to use the console",
  cookie: "you have logged out in another tab, or the login has reached its limit of 12 hours",
  replaced: "another tab has logged in as somebody else, or your access has changed",
} as const;

async function logInByToken(token: string): Promise<void> {
  const mistake = tokenMistake(token);
  if (mistake !== null) throw new Error(mistake);
  await logIn({ token });
}

function Fields({ isToken }: { readonly isToken: boolean }): VNode {
  const fields = useFirstFocus<HTMLDivElement>("input");
  return (
    <div ref={fields}>
      {!isToken && (
        <label>
          User
          <input name="user" autocomplete="username" autocapitalize="none" spellcheck={false} required />
        </label>
      )}
      <label>
        {isToken ? "Token" : "Password"}
        <input name="secret" type="password" autocomplete={isToken ? "off" : "current-password"} required={isToken} />
      </label>
    </div>
  );
}

/** The page for a node with users or tokens. */
export function Login({ session }: { readonly session: Session }): VNode {
  const { methods, ended } = session;
  const isToken = useSignal(methods[0] === "token");
  const entering = useAction();
  return (
    <main class="login">
      <form
        onSubmit={(event) => {
          event.preventDefault();
          const form = new FormData(event.currentTarget);
          const secret = String(form.get("secret"));
          entering.start(() =>
            isToken.value ? logInByToken(secret.trim()) : logIn({ user: String(form.get("user")), password: secret }),
          );
        }}
      >
        <h1>quolite</h1>
        {ended !== undefined && <p role="status">Your login has ended, because {endings[ended]}.</p>}
        <p class="quiet">Log in to {location.host}.</p>
        <Fields key={isToken.value} isToken={isToken.value} />
        <Fault
          text={entering.fault?.replace(/^unauthorized: (.)(.*)/, (_, first, rest) => `${first.toUpperCase()}${rest}.`)}
        />
        <button type="submit" class="main" aria-disabled={entering.isBusy || undefined}>
          Log in
        </button>
        {methods.length > 1 && (
          <Button
            kind="link"
            onClick={() => {
              isToken.value = !isToken.value;
            }}
          >
            {isToken.value ? "Use a password" : "Use a token"}
          </Button>
        )}
      </form>
    </main>
  );
}
