import { SLOW_PROBES } from './probes.ts';
import { testProbes } from './snapshot.ts';

describe('compatibility with the release (slow)', () => {
  testProbes(SLOW_PROBES);
});
