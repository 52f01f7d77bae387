/** The consumer protocol's subscription and assignment, whose user data belongs to the assignor. */

import { Codecs } from '../codecs.ts';
import { Reader } from '../reader.ts';
import { array, bytes, type InputOf, i32, message, str, struct, type ValueOf } from '../schema.ts';
import { Writer } from '../writer.ts';

/** Later versions only append fields, so Kafka reads them as this version. */
const VERSION_MAX = 3;
const VERSIONS = { versions: [0, VERSION_MAX] } as const;

const partitionsByTopic = array(struct({ topic: str, partitions: array(i32) }));
const subscriptionFields = {
  topics: array(str),
  userData: bytes.nullable(),
  ownedPartitions: partitionsByTopic.since(1).ignorable(),
  generationId: i32.since(2).default(-1).ignorable(),
  rackId: str.nullable().since(3).ignorable(),
};
const assignmentFields = { assignedPartitions: partitionsByTopic, userData: bytes.nullable() };

const subscriptions = new Codecs('The subscription', message(VERSIONS, subscriptionFields));
const assignments = new Codecs('The assignment', message(VERSIONS, assignmentFields));

type Versioned = { readonly consumerVersion: number };
type ConsumerSubscription = ValueOf<typeof subscriptionFields>;
type ConsumerAssignment = ValueOf<typeof assignmentFields>;

/** @throws WireError if the bytes are malformed. */
export function decodeConsumerSubscription(encoded: Buffer): Versioned & ConsumerSubscription {
  return decode<ConsumerSubscription>(subscriptions, encoded);
}

/** @throws WireError if the bytes are malformed. */
export function decodeConsumerAssignment(encoded: Buffer): Versioned & ConsumerAssignment {
  return decode<ConsumerAssignment>(assignments, encoded);
}

export function encodeConsumerSubscription(
  value: Versioned & InputOf<ConsumerSubscription>,
): Buffer {
  return encode(subscriptions, value);
}

export function encodeConsumerAssignment(value: Versioned & InputOf<ConsumerAssignment>): Buffer {
  return encode(assignments, value);
}

function decode<T>(codecs: Codecs, encoded: Buffer): Versioned & T {
  const reader = new Reader(encoded);
  const consumerVersion = Math.min(reader.i16(), VERSION_MAX);
  return { consumerVersion, ...(codecs.decoder(consumerVersion)(reader) as T) };
}

function encode(codecs: Codecs, value: Versioned): Buffer {
  const writer = new Writer();
  writer.i16(value.consumerVersion);
  codecs.encoder(value.consumerVersion)(writer, value);
  return writer.copy();
}
