/**
 * Stores among which a topology description (KIP-1331) shows fewer changelogs than stores. If there is
 * no changelog, each store lacks one. Otherwise no name shows which of them do. A description does not
 * show whether a store is persistent.
 */
export type UnloggedStores = { readonly names: readonly string[]; readonly changelogs: number };
