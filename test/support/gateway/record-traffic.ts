/** Produce and Fetch traffic whose bytes identify the request that they belong to. */

import { decodeBody } from '../../../src/server/api-handler.ts';
import { apis } from '../../../src/wire/apis.ts';
import { lengthPrefix } from '../../../src/wire/frame.ts';
import type { FakeBroker } from '../fake-kafka/fake-broker.ts';
import type { WireClient } from '../server/wire-client.ts';

export function recordsOf(label: string, bytes: number): Buffer {
  return Buffer.alloc(bytes, `<${label}>`);
}

export function produceRequest(client: WireClient, label: string, bytes: number, acks = 1): Buffer {
  const partitionData = [{ index: bytes, records: recordsOf(label, bytes) }];
  return client.request('Produce', 12, { acks, topicData: [{ name: label, partitionData }] });
}

/** Requests a response that consists of the correlation id and `recordsOf(label, bytes)`. */
export function fetchRequest(client: WireClient, label: string, bytes: number): Buffer {
  return client.request('Fetch', 15, { rackId: label, maxBytes: bytes });
}

export function isFetchResponse(frame: Buffer | undefined, label: string, bytes: number): boolean {
  return frame?.subarray(4).equals(recordsOf(label, bytes)) === true;
}

/** Serves the requests above. The result collects the labels of the intact Produce requests. */
export function serveRecords(broker: FakeBroker): string[] {
  const produced: string[] = [];
  broker.on('Produce', ({ acks, topicData }) => {
    for (const {
      name,
      partitionData: [partition],
    } of topicData) {
      if (partition?.records?.equals(recordsOf(name, partition.index))) produced.push(name);
    }
    return acks === 0 ? 'none' : {};
  });
  broker.onFrame(apis.Fetch.key, (request) => {
    const { rackId, maxBytes } = decodeBody('Fetch', request);
    return [responseHead(request.correlationId, maxBytes), recordsOf(rackId, maxBytes)];
  });
  return produced;
}

/** Returns the length prefix and correlation id that precede `bytes` more bytes. */
export function responseHead(correlationId: number, bytes: number): Buffer {
  const head = Buffer.concat([lengthPrefix(4 + bytes)], 8);
  head.writeInt32BE(correlationId, 4);
  return head;
}
