/** Keeps the end of each Java program's log, for the reporter to print after a failed test. */

import type { ChildProcess } from 'node:child_process';

const LENGTH_MAX = 8_000;
/** A program may have exited before its test fails, as when a hook has run the scenarios. */
const EXITED_MAX = 3;

type Log = { readonly title: string; text: string; hasExited: boolean };

let logs: Log[] = [];

/** Records the standard error stream of a JVM, to which Kafka's clients log. */
export function watchJvmLog(name: string, child: ChildProcess): void {
  const log = { title: `${name} (process ${child.pid})`, text: '', hasExited: false };
  logs.push(log);
  child.stderr?.on('data', (chunk: Buffer) => {
    log.text = `${log.text}${chunk}`.slice(-LENGTH_MAX);
  });
  child.once('close', () => {
    log.hasExited = true;
    const exited = [...logs.filter((each) => each.hasExited && each !== log), log];
    logs = [...exited.slice(-EXITED_MAX), ...logs.filter(({ hasExited }) => !hasExited)];
  });
}

/** Returns the end of each log, without what an earlier call has returned. */
export function takeJvmLogs(): string[] {
  return logs.flatMap((log) => {
    const { title, text, hasExited } = log;
    log.text = '';
    const heading = `The end of the log of ${title}${hasExited ? ', which has exited' : ''}:`;
    return text === '' ? [] : [`${heading}\n${text}`];
  });
}
