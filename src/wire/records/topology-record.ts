/** Converts the value of the topology record, which also holds the group's other topologies. */

import type { Topology } from '../../../machines/model/topology.ts';
import type { TopologyRecord } from '../../../machines/state/records.ts';
import { Codecs } from '../codecs.ts';
import { Reader } from '../reader.ts';
import { Writer } from '../writer.ts';
import { storedTopologyValue } from './streams-values.ts';

type StoredValue = Topology & { readonly others: readonly Topology[] };

const VERSION = 0;
const codecs = new Codecs('The value of StreamsGroupTopology', storedTopologyValue);

export function encodeTopologies(topology: Topology, others: readonly Topology[] = []): Buffer {
  const writer = new Writer();
  writer.i16(VERSION);
  codecs.encoder(VERSION)(writer, { ...topology, others });
  return writer.copy();
}

export function decodeTopologies(bytes: Buffer): Pick<TopologyRecord, 'value' | 'others'> {
  const reader = new Reader(bytes);
  const decode = codecs.decoder(reader.i16());
  const { others, ...value } = decode(reader) as StoredValue;
  return others.length === 0 ? { value } : { value, others };
}
