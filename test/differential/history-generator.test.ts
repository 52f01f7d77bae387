import { expect } from 'chai';
import { fc } from '../support/fast-check.ts';
import type { Step } from './history.ts';
import { HistoryGenerator } from './history-generator.ts';

/** Generates steps against a fake server that grants every heartbeat a new epoch. */
function generate(seed: number, count: number, supportsApi = (_: string) => true) {
  const generator = new HistoryGenerator(seed, supportsApi);
  const generated = Array.from({ length: count }, (_, index) => {
    const { kind, step } = generator.next();
    generator.observe(step, fakeResponse(step, index));
    return { kind, step };
  });
  return { header: generator.header, drawn: generated };
}

function fakeResponse(step: Step, index: number): unknown {
  if (step.do === 'leave')
    return { memberEpoch: (step['send'] as Step | undefined)?.['memberEpoch'] ?? -1 };
  if (step.do === 'join')
    return {
      memberEpoch: index + 2,
      activeTasks: { '0': [0, 1] },
      standbyTasks: {},
      warmupTasks: {},
    };
  if (step.do === 'beat' || step.do === 'ack') return { memberEpoch: index + 2 };
  return {};
}

describe('HistoryGenerator', () => {
  it('generates the same history from the same seed and responses', async () => {
    await fc.assert(
      fc.property(fc.nat(), (seed) => {
        expect(generate(seed, 30)).to.deep.equal(generate(seed, 30));
      }),
      { numRuns: 30 },
    );
  });

  it('generates different histories from different seeds', () => {
    const texts = Array.from({ length: 50 }, (_, seed) => JSON.stringify(generate(seed, 10)));
    expect(new Set(texts).size).to.equal(50);
  });

  it('generates every kind of step within 100 histories', () => {
    const kinds = new Set<string>();
    for (let seed = 0; seed < 100; seed++)
      for (const { kind } of generate(seed, 30).drawn) kinds.add(kind);
    const missing = HistoryGenerator.kinds.filter((name) => !kinds.has(name));
    expect(missing).to.deep.equal([]);
  });

  it('generates no steps for unsupported APIs', () => {
    const { drawn: generated } = generate(7, 200, (api) => api === 'OFFSET_COMMIT');
    const actions = new Set(generated.map(({ step }) => step.do));
    expect(actions).to.include('offsetCommit');
    for (const kind of ['describe', 'list', 'offsetFetch', 'alterConfig'])
      expect(actions).to.not.include(kind);
  });

  it('generates a static rejoin only after a temporary leave', () => {
    const returns = Array.from({ length: 100 }, (_, seed) => generate(seed, 40).drawn).flatMap(
      (generated) =>
        generated.flatMap(({ kind }, index) =>
          kind === 'static rejoin' ? [generated.slice(0, index)] : [],
        ),
    );
    expect(returns.length).to.be.above(10);
    for (const before of returns) {
      expect(
        before.some(({ step }) => (step['send'] as Step | undefined)?.['memberEpoch'] === -2),
      ).to.equal(true);
    }
  });
});
