import { expect } from 'chai';
import type { AssignorFallback, ModuleFaultName } from '../../../machines/model/assignors.ts';
import { listResult } from '../../../workers/encoding/encode.ts';
import { encodeFrame } from '../../../workers/plugins/frames.ts';
import { assignDirectly } from '../../support/assignors/assignment.ts';
import {
  CustomAssignorFixture,
  customAssignorProblem,
} from '../../support/assignors/custom-assignor-fixture.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

const HOUR_MS = 3_600_000;

/**
 * Returns code that writes a placement directly to the response pipe, skipping the validation in
 * the module's process.
 */
function forgeResponse(...members: readonly number[]): string {
  const placement = Buffer.from(Int32Array.from(members).buffer);
  const frame = [...encodeFrame(Uint8Array.of(PLACED), placement)];
  return `(await import('node:fs')).writeSync(3, Uint8Array.from([${frame}])); await new Promise(() => {})`;
}

/** The first byte of a response that contains a placement. */
const PLACED = 1;

/** Faulty behaviours, keyed by the group id that triggers them. Other groups get a valid result. */
const FAULT_CASES: Readonly<
  Record<string, readonly [ModuleFaultName, reason: RegExp, code: string]>
> = {
  throws: ['threw', /^RangeError: no \(at .*mine.mjs:3:\d+\)+$/, "throw new RangeError('no')"],
  'throws control characters': [
    'threw',
    /^one two \[2J three \(at /,
    "throw new Error('one\\n\\ttwo\\x1b[2J\\r\\n three')",
  ],
  'throws nothing': [
    'threw',
    /^The module threw undefined, which is not an Error$/,
    'throw undefined',
  ],
  'throws an unreadable error': [
    'threw',
    /cannot be inspected/,
    "throw Object.defineProperty(new Error(), 'message', { get() { throw 1 } })",
  ],
  'throws an object': [
    'threw',
    /^The module threw { code: 5 }, which is not an Error$/,
    'throw { code: 5 }',
  ],
  'rejects later': [
    'threw',
    /^late/,
    "await new Promise((go) => setTimeout(go, 1)); throw new Error('late')",
  ],
  hangs: ['timeout', /within 400 ms$/, 'for (;;);'],
  'never resolves': ['timeout', /within 400 ms$/, 'await new Promise(() => {})'],
  'blocks in a system call': [
    'timeout',
    /within 400 ms$/,
    "(await import('node:child_process')).execSync('sleep 5')",
  ],
  'backtracks in a regular expression': [
    'timeout',
    /within 400 ms$/,
    "/^(a+)+$/.test('a'.repeat(50) + 'b')",
  ],
  'returns a number': ['invalid', /^The module returned 7, expected a Map/, 'return 7'],
  'returns a proxy that throws': [
    'invalid',
    /trap/,
    "return new Proxy({}, { ownKeys() { throw new Error('trap') } })",
  ],
  'returns a proxy that hangs': [
    'timeout',
    /within/,
    'return new Proxy({}, { ownKeys() { for (;;); } })',
  ],
  'forgets a task': ['invalid', /^Task 0_0 is not active on any member$/, 'return {}'],
  'forgets standbys': [
    'invalid',
    /^Task 0_0 has 0 standbys, expected 1$/,
    "return { a: { active: ['0_0', '0_1'] } }",
  ],
  'forges an assignment': ['broken', /^H5: /, forgeResponse(0, 0, -1, -1)],
  'forges a member': ['broken', /^H2: /, forgeResponse(0, 9, -1, -1)],
  'forges too few tasks': ['invalid', /cannot be read/, forgeResponse(0)],
  'forges too many tasks': ['broken', /^H2: /, forgeResponse(0, 0, 1, 1, 1)],
  exits: ['ended', /^The module process exited with code 7$/, 'process.exit(7)'],
  'kills itself': [
    'ended',
    /^The module process exited with SIGKILL$/,
    "process.kill(process.pid, 'SIGKILL')",
  ],
  'leaves a rejection unhandled': [
    'ended',
    /^Uncaught error: forgotten \(at .*\)$/,
    "Promise.reject(new Error('forgotten')); await new Promise(() => {})",
  ],
  'exhausts the heap gradually': [
    'memory',
    /memory/,
    'const allocations = []; for (;;) allocations.push(new Array(1e6).fill(1))',
  ],
  'exhausts the heap in one allocation': [
    'memory',
    /memory/,
    'globalThis.allocations = new Array(3e7).fill({ a: 1 }); await new Promise(() => {})',
  ],
  'exhausts off-heap memory': [
    'memory',
    /memory/,
    'const allocations = []; for (;;) allocations.push(Buffer.alloc(1e7, 1))',
  ],
  'writes garbage to the response pipe': [
    'invalid',
    /cannot be read/,
    "const { writeSync } = await import('node:fs'); writeSync(3, Buffer.alloc(64, 255)); await new Promise(() => {})",
  ],
  'sends an oversized response': [
    'invalid',
    /bytes long, expected at most/,
    "const { writeSync } = await import('node:fs'); writeSync(3, Buffer.from([64, 0, 0, 0])); await new Promise(() => {})",
  ],
  'overwrites built-in prototypes': [
    'invalid',
    /./,
    'Array.prototype.map = Map.prototype.get = Array.isArray = () => []; Int32Array.prototype.fill = () => ({ indexOf: () => -1 })',
  ],
};

const FAULTY_MODULE = `
const faults = {
${Object.entries(FAULT_CASES)
  .map(([group, [, , code]]) => `  ${JSON.stringify(group)}: async () => { ${code} },`)
  .join('\n')}
};
export default async function bad({ groupId, tasks, members, standbysPerTask }) {
  if (groupId in faults) return faults[groupId]();
  const [first, second] = members;
  const all = tasks.map(({ taskId }) => taskId);
  return { [first.memberId]: { active: all }, [second.memberId]: { standby: all } };
}
`;

function fallbackResult(groupId: string) {
  return assignDirectly({ ...customAssignorProblem(groupId), assignor: 'highly_available' });
}

const ALL = [{ subtopologyId: '0', partitions: [0, 1] }];
const ALL_TO_FIRST = {
  members: [
    { active: ALL, standby: [] },
    { active: [], standby: ALL },
  ],
  unassigned: [],
};

describe('a faulty custom assignor', () => {
  const fixture = new CustomAssignorFixture();

  afterEach(() => fixture.close());

  it('is replaced by the fallback, and still serves the next group (OFF-6)', () =>
    inTemporaryFolder(async (folder) => {
      // Only cases that hang use the short timeout. The others may be slow on a busy machine.
      const withShortTimeout = await fixture.start(folder, FAULTY_MODULE, { timeoutMs: 400 });
      const withLongTimeout = await fixture.start(folder, FAULTY_MODULE, { timeoutMs: 10_000 });
      for (const [groupId, [fault, reason]] of Object.entries(FAULT_CASES)) {
        const assign = fault === 'timeout' ? withShortTimeout : withLongTimeout;
        // Let any open circuit breaker expire.
        fixture.nowMs += HOUR_MS;
        const { fallback, ...result } = await assign(groupId);
        expect(fallback, groupId).to.include({
          assignor: 'highly_available',
          insteadOf: 'mine',
          fault,
        } satisfies Partial<AssignorFallback>);
        expect(fallback?.reason, groupId).to.match(reason);
        expect(listResult(customAssignorProblem(groupId), result), groupId).to.deep.equal(
          fallbackResult(groupId),
        );
        const { fallback: none, ...good } = await assign('good');
        expect(
          [none, listResult(customAssignorProblem('good'), good)],
          `after ${groupId}`,
        ).to.deep.equal([undefined, ALL_TO_FIRST]);
      }
    })).timeout(60_000);
});
