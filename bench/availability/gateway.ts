import type { ChildProcess } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { JournalResponse } from '../../src/admin/views.ts';
import { formatJournal } from '../../src/cli/output/journal.ts';
import { type Figures, seconds } from './measurement.ts';
import type { Testbed } from './testbed.ts';

const START_TIMEOUT_MS = 60_000;
const FETCH_TIMEOUT_MS = 10_000;
const JOURNAL_ENTRIES_MAX = 1000;

/** A Headgate process in front of the broker. */
export class Gateway {
  readonly address: string;
  readonly admin: string;
  readonly #testbed: Testbed;
  readonly #name: string;
  readonly #child: ChildProcess;

  constructor(
    testbed: Testbed,
    {
      name,
      port,
      mainFile,
      settings,
    }: { name: string; port: number; mainFile: string; settings: readonly string[] },
  ) {
    this.#testbed = testbed;
    this.#name = name;
    this.address = `127.0.0.1:${port}`;
    this.admin = `127.0.0.1:${port + 9}`;
    const args = [
      ...[mainFile, 'serve', '--upstream', testbed.broker],
      ...['--port', `${port}`, '--admin-port', `${port + 9}`],
      ...['--data-dir', join(testbed.dataDir, name)],
      ...settings.flatMap((setting) => ['--set', setting]),
    ];
    // Linux shares CPU between sessions, so a detached gateway does not queue behind every JVM thread.
    this.#child = testbed.launch(name, process.execPath, args, { detached: true });
  }

  async ready(): Promise<void> {
    const output = () => readFileSync(this.#testbed.logFile(this.#name), 'utf8');
    const isReady = () => /^Headgate ready/m.test(output());
    await this.#testbed.until(() => isReady() || this.#child.exitCode !== null, START_TIMEOUT_MS);
    if (!isReady()) throw new Error(`Headgate did not start: ${output()}`);
  }

  stop(): void {
    this.#child.kill('SIGKILL');
  }

  /** Asks what the startup probe of the gateway's example asks. Any failure fails the probe. */
  async hasJoined(groupId: string, clientId: string): Promise<boolean> {
    const body = await this.#fetch(`/groups/${groupId}/joined?clientId=${clientId}`).catch(
      () => '',
    );
    return body.startsWith('{"joined":true');
  }

  /** Returns the pause that Headgate has counted for a group, or null if this build counts none. */
  async pausedTaskS(groupId: string): Promise<number | null> {
    const series = `headgate_group_paused_task_seconds_total{group="${groupId}"} `;
    const lines = (await this.#fetch('/metrics')).split('\n');
    const line = lines.find((each) => each.startsWith(series));
    return line === undefined ? null : Number(line.slice(series.length));
  }

  /** Saves the metrics, and the journal interleaved with the application's timeline. */
  async save(groupId: string, { startedAt, timeline }: Figures): Promise<void> {
    const file = (name: string) => join(this.#testbed.logDir, `${groupId}-${name}`);
    writeFileSync(file('metrics.txt'), await this.#fetch('/metrics'));
    const json = await this.#fetch(`/groups/${groupId}/journal?limit=${JOURNAL_ENTRIES_MAX}`);
    writeFileSync(file('journal.json'), json);
    const entries = (JSON.parse(json) as JournalResponse).entries.map((entry) =>
      formatJournal([entry]).replace(/^.*? UTC/, `${seconds(entry.atMs - startedAt)}`),
    );
    const events = timeline.map((line) => `${line.replace(' ', '  [app] ')}\n`);
    const lines = [...entries, ...events].sort((a, b) => parseFloat(a) - parseFloat(b));
    if (entries.length === JOURNAL_ENTRIES_MAX) lines.unshift('Older entries may be missing.\n');
    writeFileSync(file('journal.txt'), lines.join(''));
  }

  async #fetch(path: string): Promise<string> {
    const signal = AbortSignal.timeout(FETCH_TIMEOUT_MS);
    const response = await fetch(`http://${this.admin}${path}`, { signal });
    if (!response.ok) throw new Error(`GET ${path} failed: ${await response.text()}`);
    return response.text();
  }
}
