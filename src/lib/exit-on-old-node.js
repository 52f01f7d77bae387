// Ends the process if Node.js is too old. Every program imports this file first.

import { describeOldNode } from './node-version.js';

const message = describeOldNode(process.versions.node);
if (message !== undefined) {
  process.stderr.write(`${message}\n`);
  process.exit(1);
}
