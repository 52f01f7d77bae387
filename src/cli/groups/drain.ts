/** The `groups drain` command. See docs/zero-downtime.md. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import type { DrainBody, DrainResponse, ProcessDrain } from '../../admin/api/types.ts';
import { escapeLine } from '../../lib/escape.ts';
import { unlessAborted } from '../../lib/unless-aborted.ts';
import { CommandError, type CommandIo, EXIT_USAGE } from '../command-io.ts';
import { type AdminEndpoint, requestAdmin, responseError } from '../fetch-admin.ts';
import { adminOption, listOption } from '../flags.ts';
import { formatJson } from '../output/table.ts';
import { DURATION_FORMS, parseDurationMs } from '../parse-time.ts';

const POLL_INTERVAL_MS = 500;
/** These also come from a proxy in front of the admin port. */
const RETRIED_STATUSES = [408, 429, 502, 503, 504];
/** A server that has never responded may have the wrong address, so it is not tried for long. */
const FIRST_CONTACT_MS = 20_000;
/** How often progress is printed while only lags change. */
const PRINT_INTERVAL_MS = { terminal: 2_000, log: 15_000 };

type DrainFlags = {
  readonly admin: AdminEndpoint;
  readonly processId?: readonly string[];
  readonly clientId?: readonly string[];
  readonly instanceId?: readonly string[];
  readonly host?: readonly string[];
  readonly activeOnly?: true;
  readonly undo?: true;
  /** In seconds. */
  readonly timeout?: number;
  readonly json?: true;
};

export function addDrainCommand(groups: Command, io: CommandIo): void {
  groups
    .command('drain <group>')
    .description('move all tasks off a process, and exit with status 0 when it is safe to stop')
    .addOption(listOption('--client-id <id>', 'select a process by its client.id'))
    .addOption(listOption('--instance-id <id>', 'select a process by its group.instance.id'))
    .addOption(
      listOption('--host <host>', 'select a process by the host of its application.server'),
    )
    .addOption(listOption('--process-id <id>', 'select a process by its process id'))
    .option('--active-only', 'do not wait until its standbys have been replaced')
    .addOption(new Option('--undo', 'let the process have tasks again').conflicts('activeOnly'))
    .option(
      '--timeout <duration>',
      'exit with status 1 after this time, such as 5m, or 300 for seconds; the drain continues (default: no limit)',
      parseTimeoutSeconds,
    )
    .addOption(adminOption())
    .option('--json', 'print the final state as JSON')
    .addHelpText('after', '\nRepeat or combine the selectors to drain several processes at once.')
    .action((groupId: string, flags: DrainFlags) => new DrainRun(groupId, flags, io).run());
}

function parseTimeoutSeconds(text: string): number {
  const timeoutMs = parseDurationMs(/^\d+$/.test(text) ? `${text}s` : text);
  if (timeoutMs) return Math.ceil(timeoutMs / 1_000);
  throw new InvalidArgumentError(`Expected a number of seconds above 0, or ${DURATION_FORMS}.`);
}

/** Requests a drain or its undo, and waits for the outcome. */
class DrainRun {
  readonly #path: string;
  readonly #flags: DrainFlags;
  readonly #io: CommandIo;
  readonly #stop = new AbortController();
  #request: DrainBody;
  #latest: DrainResponse | undefined;
  /** Why the last request had no result, if it had none. */
  #outage: string | undefined;
  #hasContact = false;
  #elapsedMs = 0;
  #printed = { summary: '', text: '', atMs: 0 };

  constructor(groupId: string, flags: DrainFlags, io: CommandIo) {
    this.#path = `/groups/${encodeURIComponent(groupId)}/${flags.undo ? 'undrain' : 'drain'}`;
    this.#flags = flags;
    this.#io = io;
    this.#request = requestOf(flags);
  }

  async run(): Promise<void> {
    const { signal } = this.#stop;
    this.#io.onStop(() => this.#stop.abort('Interrupted'));
    let cancelTick = () => {};
    const tick = () => {
      cancelTick = this.#io.after(1_000, () => {
        this.#elapsedMs += 1_000;
        const { timeout = Number.POSITIVE_INFINITY } = this.#flags;
        if (this.#elapsedMs < timeout * 1_000) tick();
        else this.#stop.abort(`Timed out after ${timeout} s`);
      });
    };
    tick();
    try {
      while (!this.#isDone(await unlessAborted(this.#poll(), signal))) {
        const pause = new Promise<void>((resolve) => this.#io.after(POLL_INTERVAL_MS, resolve));
        await unlessAborted(pause, signal);
      }
    } catch (error) {
      if (error !== signal.reason) throw error;
      this.#printUnfinished(signal.reason);
      throw new CommandError('');
    } finally {
      cancelTick();
      if (this.#flags.json && this.#latest) this.#io.out(formatJson(this.#latest));
    }
  }

  /** Resolves to an error that can pass, such as a restart or failover of Headgate, or throws. */
  async #poll(): Promise<DrainResponse | CommandError> {
    const { admin } = this.#flags;
    const response = await requestAdmin(admin, this.#path, this.#request).catch(
      (error: CommandError) => error,
    );
    if (response instanceof CommandError) {
      if (this.#hasContact || this.#elapsedMs < FIRST_CONTACT_MS) return response;
      throw response;
    }
    this.#hasContact = true;
    const { status, body } = response;
    if (typeof body === 'object' && body !== null && 'safe' in body) return body as DrainResponse;
    const error = responseError(admin, status, body, 'group');
    if (RETRIED_STATUSES.includes(status)) return error;
    throw error;
  }

  #isDone(result: DrainResponse | CommandError): boolean {
    if (result instanceof CommandError) {
      this.#outage = result.message;
      this.#printProgress([`${result.message.replace(/\.$/, '')}. Retrying.`]);
      return false;
    }
    const { safe, warnings, error } = result;
    for (const warning of warnings) {
      if (!this.#latest?.warnings.includes(warning)) this.#io.err(lines([`Warning: ${warning}`]));
    }
    // The server no longer knows the name of a process that has left.
    const processes = result.processes.map((process, index) => ({
      ...process,
      name: this.#latest?.processes[index]?.name ?? process.name,
    }));
    this.#latest = { ...result, processes };
    this.#outage = undefined;
    if (error !== undefined) throw new CommandError(error);
    if (safe || this.#flags.undo) {
      if (!this.#flags.json) this.#io.out(lines(processes.map(sentence)));
      return true;
    }
    // Marking again would override an undo, or drain a process that has restarted.
    this.#request = {
      processIds: processes.map(({ processId }) => processId),
      activeOnly: this.#flags.activeOnly === true,
      checkOnly: true,
    };
    this.#printProgress(processes.map(progressLine), processes.map(sentence).join());
    return false;
  }

  /** Appends lines instead of redrawing them, so that the output also reads well in a log. */
  #printProgress(progress: readonly string[], summary = progress.join()): void {
    const text = progress.join();
    const intervalMs = PRINT_INTERVAL_MS[this.#io.isTerminal ? 'terminal' : 'log'];
    const isDue = text !== this.#printed.text && this.#elapsedMs >= this.#printed.atMs + intervalMs;
    if (summary === this.#printed.summary && !isDue) return;
    this.#printed = { summary, text, atMs: this.#elapsedMs };
    const time = `${this.#elapsedMs / 1_000} s`.padStart(6);
    this.#io.err(lines(progress.map((line) => `${time}  ${line}`)));
  }

  #printUnfinished(cause: string): void {
    const outcome =
      this.#latest === undefined
        ? 'It is not known whether the request took effect.'
        : 'The drain continues. Run the command again to wait for it, or add --undo to end it.';
    const details = (this.#latest?.processes ?? []).flatMap((process) => [
      sentence(process),
      ...process.waitingFor.map(({ task, role, reason }) => `  ${task} (${role}) is ${reason}.`),
    ]);
    const outage = this.#outage === undefined ? [] : [this.#outage];
    this.#io.err(lines([`${cause}. ${outcome}`, ...details, ...outage]));
  }
}

function requestOf({ processId, clientId, instanceId, host, activeOnly }: DrainFlags): DrainBody {
  const values = [processId, clientId, instanceId, host].flatMap((list) => list ?? []);
  if (values.length === 0 || values.includes('')) {
    throw new CommandError(
      'Select a process with a non-empty --client-id, --instance-id, --host or --process-id.',
      { exitCode: EXIT_USAGE },
    );
  }
  return {
    ...(processId && { processIds: processId }),
    ...(clientId && { clientIds: clientId }),
    ...(instanceId && { instanceIds: instanceId }),
    ...(host && { hosts: host }),
    ...(activeOnly && { activeOnly }),
  };
}

function sentence({ name, summary }: ProcessDrain): string {
  return `${name} ${summary}.`;
}

function progressLine(process: ProcessDrain): string {
  const [first] = process.waitingFor;
  return sentence(process) + (first === undefined ? '' : ` ${first.task} is ${first.reason}.`);
}

function lines(texts: readonly string[]): string {
  return texts.map((text) => `${escapeLine(text)}\n`).join('');
}
