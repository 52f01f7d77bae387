/** The entry point `headgate/client`. Its types are declared in src/client/client-api.d.ts. */

import './throw-on-old-node.ts';

export { ClientError } from '../client/client-error.ts';
export { connectAdmin } from './connect-admin.ts';
export { joinGroup } from './join-group.ts';
