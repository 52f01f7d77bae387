// Keeps the code without its types in the clone's `.build/`, which nearly halves the CPU time of a
// command. The variable passes the cache on to threads and child processes.

import { enableCompileCache } from 'node:module';
import { join } from 'node:path';

// biome-ignore lint/style/noProcessEnv: Node.js itself reads this variable.
process.env['NODE_COMPILE_CACHE'] ??= join(import.meta.dirname, '../../.build/compile-cache');
enableCompileCache();
