import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { expect } from 'chai';
import type { JournalEntry } from '../../actors/ports.ts';
import { freePorts, oracleEnvironment, projectRoot } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';

const EXAMPLE = 'docs/examples/word-count';
const LIBRARY = 'src/java';
const SCRIPT_TIMEOUT_MS = 540_000;
/** The trial at the end of the page has its own test, `test/browser/trial.check.ts`. */
const [page = ''] = readFileSync(join(projectRoot, 'docs/getting-started.md'), 'utf8').split(
  '\n## Try your own',
);

function codeBlocks(language: string): string[] {
  const blocks = [...page.matchAll(/^```(\w+)\n(.*?)^```$/gms)];
  return blocks.filter((block) => block[1] === language).map(([, , code = '']) => code);
}

/** Runs a script in its own process group, and kills any processes that it leaves behind. */
async function runScript(script: string, env: Record<string, string>): Promise<void> {
  const shell = spawn('bash', ['-exo', 'pipefail', '-c', script], {
    cwd: projectRoot,
    env: { ...oracleEnvironment, ...env },
    stdio: ['ignore', 'ignore', 'pipe'],
    detached: true,
    timeout: SCRIPT_TIMEOUT_MS,
  });
  let trace = '';
  shell.stderr.on('data', (chunk: Buffer) => {
    trace = (trace + chunk.toString()).slice(-4000);
  });
  const [exitCode] = await once(shell, 'exit');
  try {
    if (shell.pid !== undefined) process.kill(-shell.pid, 'SIGKILL');
  } catch {
    // The script has already stopped all of its processes.
  }
  expect(exitCode, trace).to.equal(0);
}

describe('docs/getting-started.md', function () {
  this.timeout(SCRIPT_TIMEOUT_MS + 30_000);
  const steps = codeBlocks('sh');
  // Two read-only steps before the drain collect output that does not depend on wording.
  steps.splice(
    steps.findIndex((step) => step.includes('groups drain')),
    0,
    'headgate groups why word-count --json\n',
    "grep 'Active tasks' quickstart-data/second.log | tail -n 1\n",
  );
  let folder = '';

  /** Returns the standard output of the first step that contains the given text. */
  function outputOf(command: string): string {
    const index = steps.findIndex((step) => step.includes(command));
    return readFileSync(join(folder, `${index}.out`), 'utf8');
  }

  const movedTasks = (): string[] => outputOf('tail -n 1').match(/\d_\d/g) ?? [];

  before(async function () {
    requireKafka(this);
    folder = mkdtempSync(join(tmpdir(), 'headgate-getting-started-'));
    const options = { recursive: true, filter: (path: string) => basename(path) !== 'target' };
    cpSync(join(projectRoot, EXAMPLE), join(folder, 'example'), options);
    cpSync(join(projectRoot, LIBRARY), join(folder, 'library'), options);
    // The broker and the gateway each use two consecutive ports.
    const brokerPort = await freePorts(5);
    const env = { HEADGATE_PORT: `${brokerPort + 2}`, HEADGATE_ADMIN_PORT: `${brokerPort + 4}` };
    const script = steps
      .map((step, index) => `{\n${step}} > "$TEST_DIR/${index}.out"`)
      .join('\n')
      .replaceAll(/\b19092\b/g, `${brokerPort}`)
      .replaceAll(/\b9092\b/g, env.HEADGATE_PORT)
      .replaceAll(/\b10093\b/g, env.HEADGATE_ADMIN_PORT)
      .replaceAll('quickstart-data', '"$TEST_DIR"/data')
      .replaceAll(LIBRARY, '"$TEST_DIR"/library')
      .replaceAll(EXAMPLE, '"$TEST_DIR"/example');
    // Commands without `--admin` must find this gateway, which is not on the default port.
    const admin = `127.0.0.1:${env.HEADGATE_ADMIN_PORT}`;
    await runScript(script, { ...env, HEADGATE_ADMIN: admin, TEST_DIR: folder });
  });

  after(() => {
    if (folder !== '') rmSync(folder, { recursive: true, force: true });
  });

  it('prints exactly the word counts that the page shows', () => {
    expect(outputOf('ConsoleConsumer')).to.equal(codeBlocks('text')[0]);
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
    for (const task of movedTasks()) expect(outputOf('--steps')).to.include(task);
    expect(outputOf('groups why')).to.match(/^STARTED .* joined the group/s);
  });

  it('leaves all tasks with the first instance after the drain', () => {
    expect(outputOf('groups drain')).to.include('0_0 0_1 1_0 1_1');
  });

  it('removes its data', () => {
    expect(existsSync(join(folder, 'data'))).to.equal(false);
  });
});
