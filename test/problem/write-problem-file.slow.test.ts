import { expect } from 'chai';
import { byCodeUnits } from '../../machines/model/ids.ts';
import { problemFromFile } from '../../src/problem/problem-file.ts';
import { parseProblemFile } from '../../src/problem/read-problem-file.ts';
import { assignDirectly } from '../support/assignors/assignment.ts';
import { AssignmentScenario } from '../support/assignors/assignment-scenario.ts';
import { stringifyProblem } from '../support/assignors/stringify-problem.ts';
import { seeds } from '../support/seeds.ts';

describe('stringifyProblem()', () => {
  for (const shape of ['small', 'large'] as const) {
    it(`round-trips to the same assignment and the same text: ${shape} groups`, () => {
      for (const seed of seeds(shape === 'small' ? 20 : 1)) {
        const scenario = new AssignmentScenario(seed, shape);
        for (let change = 0; change < 4; change++) {
          const result = assignDirectly(scenario.problem);
          // The coordinator sorts subtopologies by id.
          const subtopologies = scenario.problem.subtopologies.toSorted((a, b) =>
            byCodeUnits(a.subtopologyId, b.subtopologyId),
          );
          const input = { ...scenario.problem, subtopologies };
          for (const assignor of ['sticky', 'balanced', 'highly_available', 'kafka']) {
            const isKafka = assignor === 'kafka';
            // With placeAsKafka, the assignor never sees stale members.
            const currentMembers = input.members.map((member) => ({ ...member, topologyEpoch: 1 }));
            const variant = {
              ...input,
              members: isKafka ? currentMembers : input.members,
              assignor: isKafka ? 'sticky' : assignor,
              placeAsKafka: isKafka,
            };
            const text = stringifyProblem(variant);
            const restored = problemFromFile(parseProblemFile(text));
            const name = `${assignor}, seed ${seed}`;
            expect(assignDirectly(restored), name).to.deep.equal(assignDirectly(variant));
            expect(stringifyProblem(restored), name).to.equal(text);
          }
          scenario.apply(result);
          scenario.change();
        }
      }
    });
  }
});
