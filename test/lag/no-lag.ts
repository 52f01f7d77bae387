import type { LagReader } from '../../src/lag/ports.ts';
import { mapInSteps } from '../../src/lib/time-slicer.ts';

/** A reader without samples, as in standalone mode. */
export function noLag(): LagReader {
  return {
    total: () => undefined,
    sample: () => undefined,
    unsampledReason: () => 'lag is not sampled',
    history: () => mapInSteps([], (point) => point),
    subscribe: () => () => {},
  };
}
