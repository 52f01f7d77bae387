import { createRequire } from 'node:module';

/** Headgate's version. The path is relative to the compiled file in `dist/src/lib`. */
export const VERSION: string = createRequire(import.meta.url)('../../../package.json').version;
