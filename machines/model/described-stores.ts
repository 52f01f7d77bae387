import type { Topology } from './topology.ts';

/** What a topology description (KIP-1331) shows about an application's stores. */
export type DescribedStores = {
  /** The group's topology when the description was read. The other fields hold only for it. */
  readonly topology: Topology;
  /** All stores, including global ones. */
  readonly names: readonly string[];
  /** The stores that have no changelog. A description does not show whether they are persistent. */
  readonly unlogged: readonly string[];
  /** Sets of stores that have fewer changelogs than stores, where no name shows which store lacks one. */
  readonly ambiguous: readonly { readonly names: readonly string[]; readonly changelogs: number }[];
};
