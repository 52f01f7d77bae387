import { render } from 'preact';
import { App } from './shell/app.tsx';
import { RequireSignIn } from './shell/sign-in.tsx';

render(
  <RequireSignIn>
    <App />
  </RequireSignIn>,
  document.body,
);
