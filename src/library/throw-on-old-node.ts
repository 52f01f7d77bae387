// Fails the import of the library if Node.js is too old. Every entry point imports this file first.

import { describeOldNode } from '../lib/node-version.js';

// The state machines also run outside Node.js.
const version: string | undefined = globalThis.process?.versions?.node;
const message = version && describeOldNode(version);
if (message) throw new Error(message);
