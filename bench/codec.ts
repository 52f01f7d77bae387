/**
 * Measures the encoding and decoding of heartbeats, the most frequent messages.
 * Usage: node dist/bench/codec.js [runs]
 */

import { decodeRequest } from '../src/wire/apis.ts';
import {
  decodeRequestHeader,
  encodeRequestFrame,
  encodeResponseFrame,
} from '../src/wire/headers.ts';
import { Reader } from '../src/wire/reader.ts';

export type CodecCost = {
  readonly operation: string;
  readonly nsPerRun: number;
  /** The sum of all results, which prevents the compiler from eliminating the work. */
  readonly check: number;
};

const MEMBER_ID = 'BLHKrg_bPbIcKvZ3qeEwfw';
const LENGTH_BYTES = 4;

const idleRequest = encodeRequestFrame(
  'StreamsGroupHeartbeat',
  1,
  { correlationId: 1, clientId: 'c' },
  { groupId: 'word-count', memberId: MEMBER_ID, memberEpoch: 7, endpointInformationEpoch: 3 },
).subarray(LENGTH_BYTES);

const idleResponse = {
  memberId: MEMBER_ID,
  memberEpoch: 7,
  heartbeatIntervalMs: 5000,
  taskOffsetIntervalMs: 60_000,
  acceptableRecoveryLag: 10_000n,
  status: [],
  endpointInformationEpoch: 3,
} as const;

const assignmentResponse = {
  ...idleResponse,
  activeTasks: [
    { subtopologyId: '0', partitions: [0, 3, 6, 9, 12] },
    { subtopologyId: '1', partitions: [1, 4, 7, 10] },
  ],
  standbyTasks: [{ subtopologyId: '1', partitions: [2, 5] }],
  warmupTasks: [],
};

const cases: readonly {
  readonly operation: string;
  readonly run: (iteration: number) => number;
}[] = [
  {
    operation: 'decode an idle heartbeat request v1, header and body',
    run: () => {
      const { apiVersion, bodyOffset } = decodeRequestHeader(idleRequest);
      const reader = new Reader(idleRequest, bodyOffset);
      return decodeRequest('StreamsGroupHeartbeat', apiVersion, reader).memberEpoch;
    },
  },
  {
    operation: 'encode an idle heartbeat response v1, framed',
    run: (iteration) =>
      encodeResponseFrame('StreamsGroupHeartbeat', 1, iteration, idleResponse).length,
  },
  {
    operation: 'encode a heartbeat response v1 with 11 tasks, framed',
    run: (iteration) =>
      encodeResponseFrame('StreamsGroupHeartbeat', 1, iteration, assignmentResponse).length,
  },
];

/** Times `runs` runs of each operation, after a warm-up of one tenth as many. */
export function benchCodec(runs: number): CodecCost[] {
  return cases.map(({ operation, run }) => {
    for (let iteration = 0; iteration < runs / 10; iteration++) run(iteration);
    let check = 0;
    const start = process.hrtime.bigint();
    for (let iteration = 0; iteration < runs; iteration++) check += run(iteration);
    const nsPerRun = Number(process.hrtime.bigint() - start) / runs;
    return { operation, nsPerRun, check };
  });
}

if (process.argv[1] === import.meta.filename) {
  const runs = Number(process.argv[2] ?? 1_000_000);
  if (!Number.isSafeInteger(runs) || runs < 1) {
    console.error(`Invalid number of runs "${process.argv[2]}": expected a positive integer`);
    process.exit(2);
  }
  console.log(`Node ${process.version}, ${runs} runs each`);
  for (const { operation, nsPerRun, check } of benchCodec(runs)) {
    console.log(`${operation}: ${nsPerRun.toFixed(0)} ns (check ${check})`);
  }
}
