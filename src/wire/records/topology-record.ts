/** Converts the value of the topology record, which also holds the group's other topologies. */

import type { Topology } from '../../../machines/model/topology.ts';
import type { TopologyRecord } from '../../../machines/state/records.ts';
import { Codecs } from '../codecs.ts';
import { Reader } from '../reader.ts';
import { Writer } from '../writer.ts';
import { storedTopologyValue } from './streams-values.ts';

type StoredValue = Topology & {
  readonly others: readonly Topology[];
  readonly previous: Topology | null;
};

const VERSION = 0;
const codecs = new Codecs('The value of StreamsGroupTopology', storedTopologyValue);

export function encodeTopologies(
  topology: Topology,
  others: readonly Topology[] = [],
  previous: Topology | null = null,
): Buffer {
  const writer = new Writer();
  writer.i16(VERSION);
  codecs.encoder(VERSION)(writer, { ...topology, others, previous });
  return writer.copy();
}

export function decodeTopologies(
  bytes: Buffer,
): Pick<TopologyRecord, 'value' | 'others' | 'previous'> {
  const reader = new Reader(bytes);
  const decode = codecs.decoder(reader.i16());
  const { others, previous, ...value } = decode(reader) as StoredValue;
  return { value, ...(others.length > 0 && { others }), ...(previous && { previous }) };
}
