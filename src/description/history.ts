import type { TopologyDescription, TopologyVersion } from './plugin-api.d.ts';

/** A version whose description is still JSON text. A large one takes too long to parse on the event loop. */
export type EncodedVersion = Omit<TopologyVersion, 'description'> & { readonly json: string };

const DESCRIPTION_KEY = ',"description":';

export function encodeVersion({ description, ...header }: TopologyVersion): EncodedVersion {
  return { ...header, json: JSON.stringify({ ...header, description }) };
}

/** Reads only the fields before the description, which every release has stored last. */
export function readEncodedVersion(json: string): EncodedVersion {
  return { ...JSON.parse(`${json.slice(0, json.indexOf(DESCRIPTION_KEY))}}`), json };
}

export function decodeVersion({ json }: EncodedVersion): TopologyVersion {
  return JSON.parse(json);
}

/** The stored versions of a group's topology description (KIP-1331). */
export type DescriptionHistory = {
  /** Oldest first. A custom plugin has no history, so it yields only the current description. */
  readonly versions: readonly EncodedVersion[];
  /** The version that describes the group's present topology, or null if there is none. */
  readonly current: number | null;
};

/** Gives the admin API access to stored topology descriptions. */
export interface DescriptionReader {
  /** Rejects if the store fails or misses its deadline. An unknown group has no versions. */
  history(groupId: string): Promise<DescriptionHistory>;
}

/** Resolves to the description of a group's present topology, if one is stored. */
export async function readCurrentDescription(
  groupId: string,
  descriptions: DescriptionReader,
): Promise<TopologyDescription | undefined> {
  const { versions, current } = await descriptions.history(groupId);
  const stored = versions.find(({ version }) => version === current);
  return stored && decodeVersion(stored).description;
}
