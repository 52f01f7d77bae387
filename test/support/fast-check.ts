import * as fc from 'fast-check';
import { SEED } from './seeds.ts';

// Tests import fast-check from here, so that the seed also applies without a Mocha configuration.
fc.configureGlobal({ seed: SEED });

export { fc };
