import { expect } from 'chai';
import type { AssignmentProblem } from '../../../machines/model/assignment.ts';
import { ASSIGNORS } from '../../../machines/model/assignors.ts';
import { BufferPool } from '../../../workers/buffer/buffer-pool.ts';
import { encodeProblem, listResult, readResult } from '../../../workers/encoding/encode.ts';
import runAssignment from '../../../workers/thread.ts';
import { assignDirectly } from '../../support/assignors/assignment.ts';
import { forEachState } from '../../support/assignors/assignment-scenario.ts';
import { seeds } from '../../support/seeds.ts';

/** Runs the assignor in a buffer that was filled with the given byte before encoding. */
function assignIn(problem: AssignmentProblem, byte: number) {
  const buffers = new BufferPool();
  const { buffer } = encodeProblem(problem, buffers).workspace;
  new Uint8Array(buffer).fill(byte);
  buffers.release(buffer);
  const encoded = encodeProblem(problem, buffers);
  expect(encoded.workspace.buffer).to.equal(buffer);
  expect(runAssignment({ buffer }).status).to.equal('assigned');
  return listResult(problem, readResult(encoded));
}

describe('leftover data in a reused buffer', () => {
  for (const assignor of ASSIGNORS) {
    for (const placeAsKafka of assignor === 'sticky' ? [false, true] : [false]) {
      it(`does not affect ${placeAsKafka ? 'kafka_sticky' : assignor}`, () => {
        for (const seed of seeds(15)) {
          forEachState(seed, 'small', (scenario) => {
            const { members, topologyEpoch } = scenario.problem;
            const problem = {
              ...scenario.problem,
              assignor,
              placeAsKafka,
              // Kafka's algorithm does not support stale members.
              members: placeAsKafka ? members.map((m) => ({ ...m, topologyEpoch })) : members,
            };
            const result = assignDirectly(problem);
            for (const byte of [0, 1, 255]) {
              expect(assignIn(problem, byte), `seed ${seed}`).to.deep.equal(result);
            }
            return result;
          });
        }
      });
    }
  }
});
