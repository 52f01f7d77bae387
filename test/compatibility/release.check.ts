import { PROBES } from './probes.ts';
import { testProbes } from './snapshot.ts';

describe('compatibility with the release', () => {
  testProbes(PROBES);
});
