// Preloaded with `--import`, makes a program's `headgate/client` the sources instead of the last build.

import { registerHooks } from 'node:module';

const CLIENT = import.meta.resolve('../../src/library/client.ts');

registerHooks({
  resolve: (specifier, context, nextResolve) =>
    nextResolve(specifier === 'headgate/client' ? CLIENT : specifier, context),
});
