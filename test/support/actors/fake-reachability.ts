import type { ReachabilityPort } from '../../../actors/ports.ts';

/** Returns a port that reports no outage and no disturbance, except through `overrides`. */
export function fakeReachability(overrides: Partial<ReachabilityPort>): ReachabilityPort {
  return {
    msSinceAllBrokersDown: () => Number.POSITIVE_INFINITY,
    msSinceAnyBrokerDown: () => Number.POSITIVE_INFINITY,
    clusterReachedForMs: () => Number.POSITIVE_INFINITY,
    findDisturbance: () => undefined,
    ...overrides,
  };
}
