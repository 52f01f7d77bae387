import type { TopologyVersion } from './plugin-api.d.ts';

/** The stored versions of a group's topology description (KIP-1331). */
export type DescriptionHistory = {
  /** Oldest first. A custom plugin has no history, so it yields only the current description. */
  readonly versions: readonly TopologyVersion[];
  /** The version that describes the group's present topology, or null if there is none. */
  readonly current: number | null;
};

/** Gives the admin API access to stored topology descriptions. */
export interface DescriptionReader {
  /** Rejects if the store fails or misses its deadline. An unknown group has no versions. */
  history(groupId: string): Promise<DescriptionHistory>;
}
