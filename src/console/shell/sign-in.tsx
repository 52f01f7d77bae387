import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { setAccess, useAccess, useIsReadOnly } from '../api/token.ts';
import { Text } from '../components/text.tsx';

/** Replaces its children with the sign-in form while the server requires a token. */
export function RequireSignIn({ children }: { readonly children: ComponentChildren }) {
  const access = useAccess();
  if (access.state === 'anonymous' || access.state === 'signed-in') return children;
  return <SignIn rejection={access.state === 'rejected' ? access.reason : undefined} />;
}

export function ReadOnlyBadge() {
  if (!useIsReadOnly()) return null;
  return (
    <span
      class="badge neutral"
      title="This token cannot drain processes. Sign in with admin.token."
    >
      Read-only
    </span>
  );
}

export function SignOut() {
  if (useAccess().state !== 'signed-in') return null;
  return (
    <button type="button" onClick={() => setAccess({ state: 'signed-out' })}>
      Sign out
    </button>
  );
}

function SignIn({ rejection }: { readonly rejection: string | undefined }) {
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    document.title = 'Sign in · Headgate';
    input.current?.focus();
  }, []);

  function submit(event: Event): void {
    event.preventDefault();
    const token = input.current?.value.trim() ?? '';
    // Other characters cannot be sent in a header, so no server has such a token.
    if (/^[!-~]+$/.test(token)) setAccess({ state: 'signed-in', token });
    else setAccess({ state: 'rejected', reason: 'The token is incorrect.' });
  }

  return (
    <main>
      <form class="sign-in card stack" onSubmit={submit}>
        <h1 class="brand">
          <img src="icon.svg" alt="" width="26" height="26" />
          Sign in to Headgate
        </h1>
        <p class="muted">
          Enter the value of <code>admin.token</code> or <code>admin.read.token</code>. This tab
          keeps it until you sign out or close the tab.
        </p>
        {rejection !== undefined && (
          <p class="notice error" role="alert">
            <Text>{rejection}</Text>
          </p>
        )}
        <label>
          Admin token
          <input ref={input} type="password" autocomplete="current-password" required />
        </label>
        <button type="submit" class="primary">
          Sign in
        </button>
      </form>
    </main>
  );
}
