import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import type { JournalEntry } from '../../actors/ports.ts';
import {
  codeBlocks,
  type ExampleRun,
  RUN_TIMEOUT_MS,
  runExample,
} from '../support/example-steps.ts';
import { projectRoot } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';

/** The trial at the end of the page has its own test, `test/browser/trial.check.ts`. */
const [page = ''] = readFileSync(join(projectRoot, 'docs/getting-started.md'), 'utf8').split(
  '\n## Try your own',
);

/** A pause, a duration or a number. A pause is not known until Headgate has seen its tasks run. */
const FIGURE = /(at least |under )?[\d.]+ (observed )?(task-|m)?s\b|Not known yet|\d+/g;

/** Returns each line without its figures and padding, which differ between runs. */
const wordsByLine = (text: string): string[] =>
  text
    .trim()
    .split('\n')
    .map((line) => line.replaceAll(FIGURE, '#').replaceAll(/\s+/g, ' ').trim());

describe('docs/getting-started.md', function () {
  this.timeout(RUN_TIMEOUT_MS);
  // A drain reports its progress on standard error.
  const steps = codeBlocks(page, 'sh').map((step) => step.replace(/groups drain.*/, '$& 2>&1'));
  // Read-only steps before the drain collect the whole journal and the moved tasks.
  steps.splice(
    steps.findIndex((step) => step.includes('groups drain')),
    0,
    'npx headgate groups why word-count --json\n',
    'npx headgate groups why word-count --steps\n',
    "grep 'Active tasks' quickstart-data/second.log | tail -n 1\n",
  );
  steps.splice(-1, 0, 'cat quickstart-data/second.log\n');
  let run: ExampleRun;
  const outputOf = (command: string): string => run.outputOf(command);
  const movedTasks = (): string[] => outputOf('tail -n 1').match(/\d_\d/g) ?? [];

  before(async function () {
    requireKafka(this);
    run = await runExample(steps);
  });

  it('prints exactly the word counts that the page shows', () => {
    expect(outputOf('ConsoleConsumer')).to.equal(codeBlocks(page, 'text')[0]);
  });

  it('moves one stateless and one stateful task to the second instance', () => {
    expect(movedTasks().join(' ')).to.match(/^0_[01] 1_[01]$/);
    expect(outputOf('groups members')).to.include(movedTasks().join(' '));
  });

  it('explains both moves in the journal', () => {
    const { entries } = JSON.parse(outputOf('--json')) as { entries: JournalEntry[] };
    const joins = entries.filter(({ cause }) => cause === 'join');
    const [first, second] = new Set(joins.map(({ memberId }) => memberId));
    const moves = entries
      .flatMap(({ report }) => report?.moves ?? [])
      .filter(({ role, from, to }) => role === 'active' && from === first && to === second);
    expect(moves.flatMap(({ tasks }) => tasks)).to.have.members(movedTasks());
    for (const { said } of moves) expect(said).to.include(first).and.include(second);
    for (const task of movedTasks()) expect(outputOf('word-count --steps')).to.include(task);
    expect(outputOf('groups why')).to.match(/^STARTED .* joined the group/s);
  });

  for (const [index, command] of ['groups why', '--task', 'groups drain'].entries())
    it(`prints the words that the page shows for ${command}`, () => {
      const shown = codeBlocks(page, 'text')[index + 1] ?? expect.fail('The page has no output');
      expect(wordsByLine(outputOf(command))).to.include.members(wordsByLine(shown));
    });

  it('leaves all tasks with the first instance after the drain', () => {
    expect(outputOf('kill "$second_pid"')).to.include('0_0 0_1 1_0 1_1');
  });

  it('stops an instance without a warning about a drain', () => {
    expect(outputOf('cat quickstart-data')).to.include('Active tasks').and.not.include('SIGTERM');
  });

  it('removes its data', () => {
    expect(run.hasLeftData).to.equal(false);
  });
});
