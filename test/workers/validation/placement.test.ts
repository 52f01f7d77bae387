import { expect } from 'chai';
import { MODULE_FAULTS } from '../../../machines/model/assignors.ts';
import { BufferPool } from '../../../workers/buffer/buffer-pool.ts';
import { encodeProblem } from '../../../workers/encoding/encode.ts';
import {
  decodeModuleResponse,
  encodeModuleResponse,
  type ModuleResponse,
} from '../../../workers/plugins/module-response.ts';
import { applyPlacement } from '../../../workers/validation/placement.ts';
import { findViolation } from '../../../workers/validation/validate.ts';
import { assignmentMember, assignmentProblem } from '../../support/assignors/assignment.ts';
import { fc } from '../../support/fast-check.ts';

const buffers = new BufferPool();

/** Two stateful tasks with one standby each and a stateless task, on two processes. */
const PROBLEM = assignmentProblem({
  numStandbyReplicas: 1,
  subtopologies: [
    { subtopologyId: '0', taskCount: 2, stateful: true },
    { subtopologyId: '1', taskCount: 1, stateful: false },
  ],
  members: ['a', 'b', 'c'].map((memberId) =>
    assignmentMember(memberId, { processId: memberId === 'c' ? 'P2' : 'P1' }),
  ),
});
const TASKS = 3;

describe('applyPlacement()', () => {
  it('accepts exactly the valid placements when followed by findViolation() (H1 to H5)', async () => {
    const { workspace } = encodeProblem(PROBLEM, buffers);
    const process = (member: number | undefined) => (member === 2 ? 1 : 0);
    const isMember = (member: number | undefined) => member === 0 || member === 1 || member === 2;
    // A placement is valid if all members exist, no process has a task twice, and the stateless
    // task has no standby.
    const isValid = (active: readonly number[], standby: readonly number[]) =>
      active.every(isMember) &&
      [0, 1].every((t) => isMember(standby[t]) && process(active[t]) !== process(standby[t])) &&
      standby[2] === -1;
    const three = (number: fc.Arbitrary<number>) =>
      fc.array(number, { minLength: TASKS, maxLength: TASKS });
    const wild = three(fc.constantFrom(-1, 0, 1, 2, 3, -2, 2 ** 31 - 1));
    const members = fc.constantFrom(0, 1, 2);
    const likely = fc.tuple(members, members, fc.constant(-1));
    let validCount = 0;
    await fc.assert(
      fc.property(
        fc.oneof(fc.tuple(wild, wild), fc.tuple(three(members), likely)),
        ([active, standby]) => {
          const placement = { active: Int32Array.from(active), standby: Int32Array.from(standby) };
          const violation =
            applyPlacement(workspace, placement) ??
            findViolation(workspace, { promisesQuotas: false });
          expect(violation === undefined, violation).to.equal(isValid(active, standby));
          if (violation === undefined) validCount++;
        },
      ),
      { numRuns: 500 },
    );
    expect(validCount).to.be.greaterThan(0);
  });
});

describe('custom assignor response decoding', () => {
  it('round-trips every kind of response', async () => {
    const ints = fc.int32Array({ minLength: TASKS, maxLength: TASKS });
    const responses: fc.Arbitrary<ModuleResponse> = fc.oneof(
      fc.constant({ kind: 'ready' as const }),
      fc.record({
        kind: fc.constant('placed' as const),
        placement: fc.record({ active: ints, standby: ints }),
      }),
      fc.record({
        kind: fc.constant('fault' as const),
        fault: fc.constantFrom(...MODULE_FAULTS),
        text: fc.stringMatching(/^[!-~é]{0,20}$/),
      }),
    );
    await fc.assert(
      fc.property(responses, (response) => {
        expect(
          decodeModuleResponse(Buffer.concat(encodeModuleResponse(response)), TASKS),
        ).to.deep.equal(response);
      }),
    );
  });

  it('does not throw on arbitrary bytes', async () => {
    const frames = fc.tuple(fc.nat({ max: 3 }), fc.uint8Array({ maxLength: 40 }));
    await fc.assert(
      fc.property(frames, fc.nat({ max: 9 }), ([kind, bytes], tasks) => {
        const response = decodeModuleResponse(Buffer.from([kind, ...bytes]), tasks);
        const kinds = [undefined, 'ready', 'placed', 'fault'];
        expect(kinds).to.include(response?.kind);
        if (response?.kind === 'placed') expect(response.placement.active).to.have.length(tasks);
      }),
      { numRuns: 1_000 },
    );
    expect(decodeModuleResponse(Buffer.alloc(0), 0)).to.equal(undefined);
  });
});
