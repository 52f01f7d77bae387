/** The steps of the manual's procedures, with the commands that they name. */

import { cpSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type {
  Coordinator,
  DirectApplication,
  Options,
} from '../../support/direct/direct-application.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { waitFor } from '../../support/wait-for.ts';
import { blockWith } from '../lag/remedies.ts';

export const NEW_SAMPLE_MS = 30_000;
const WAIT = { timeoutMs: 300_000, pause: () => sleep(5_000) };

/** Runs instances with one thread. Those with the same name share a state directory. */
export class Operator {
  readonly #app: DirectApplication;
  readonly #admin: string;
  readonly #bootstrap: string;
  readonly #running = new Set<string>();

  constructor(app: DirectApplication, { admin, bootstrap }: Coordinator) {
    this.#app = app;
    this.#admin = admin;
    this.#bootstrap = bootstrap;
  }

  /** Starts instances, and waits until they are members and the application processes. */
  async start(names: readonly string[], epoch: number, options: Options = {}): Promise<void> {
    const config = { 'topology.epoch': epoch };
    for (const name of names) {
      this.#running.add(name);
      await this.#app.start(name, { ...options, config, stateDir: this.#stateDirOf(name) });
    }
    await this.#app.settled(this.#running.size);
  }

  async stop(...names: readonly string[]): Promise<void> {
    for (const name of names) this.#running.delete(name);
    await Promise.all(names.map((name) => this.#app.close(name)));
  }

  async stopAll(): Promise<void> {
    await this.stop(...this.#running);
    await this.sees(['list'], new RegExp(`${this.#app.id} .*Empty`));
  }

  /** Runs the manual's commands for a reset. */
  async reset(): Promise<void> {
    for (const line of blockWith('delete-internal-topics').trim().split('\n')) {
      const [, ...args] = line.trim().replace('orders', this.#app.id).split(' ');
      const command = new HeadgateProcess([...args, '--bootstrap-server', this.#bootstrap]);
      expect(await command.exited, [...command.out, ...command.err].join('\n')).to.equal(0);
    }
  }

  deleteLocalState(...names: readonly string[]): void {
    for (const name of names) rmSync(this.#stateDirOf(name), { recursive: true, force: true });
  }

  copyLocalState(from: string, to: string): void {
    cpSync(this.#stateDirOf(from), this.#stateDirOf(to), { recursive: true });
  }

  /** Deletes an instance's task directories from this subtopology on, and returns their names. */
  deleteTaskDirectories(name: string, firstSubtopology: number): readonly string[] {
    const folder = join(this.#stateDirOf(name), this.#app.id);
    const tasks = readdirSync(folder).filter(
      (task) => Number.parseInt(task, 10) >= firstSubtopology,
    );
    for (const task of tasks) rmSync(join(folder, task), { recursive: true });
    return tasks;
  }

  async stopInputAndWait(): Promise<void> {
    await this.#app.feed(0);
    await sleep(NEW_SAMPLE_MS);
    await this.sees(['lag', this.#app.id], / is idle: no records are waiting/);
  }

  /** Repeats a subcommand of `headgate groups` until its output matches, and returns that. */
  sees(args: readonly string[], text: RegExp): Promise<string> {
    let output = '';
    const poll = async () => {
      const command = new HeadgateProcess(['groups', ...args, '--admin', this.#admin]);
      await command.exited;
      output = [...command.out, ...command.err].join('\n');
      return text.test(output) ? output : undefined;
    };
    return waitFor(`${text} in "groups ${args[0]}"`, poll, { ...WAIT, details: () => output });
  }

  /** Ends the input, and expects one output record for each input record, whatever its value. */
  async expectEveryRecord(): Promise<void> {
    const inputs = await this.endInput();
    expect((await this.#app.digest(inputs)).records).to.equal(inputs);
  }

  /** Returns the number of input records. */
  async endInput(): Promise<number> {
    const { cluster, input: topic } = this.#app;
    await this.#app.feed(0);
    await sleep(1_000);
    const ends = (await cluster.client.call('endOffsets', { topic })) as number[];
    return ends.reduce((sum, end) => sum + end, 0);
  }

  #stateDirOf(name: string): string {
    return join(this.#app.cluster.folder, `${this.#app.id}-${name}`);
  }
}
