import { RequireSignIn } from './shell/sign-in.tsx';
import { render } from 'preact';
import { App } from './shell/app.tsx';

render(<RequireSignIn><App /></RequireSignIn>, document.body);
