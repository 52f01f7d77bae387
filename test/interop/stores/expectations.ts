import { expect } from 'chai';
import type { Outcome } from './scenarios.ts';
import { countsUpTo, movableCommandIn, type StoreApplication } from './store-application.ts';

export const SAFE = 'It is safe to stop';

export function expectExactRows({ rows, rounds }: Outcome): void {
  expect(rows).to.deep.equal(countsUpTo(rounds));
}

/** Expects a message to name the store "counts", and the command that lists it as movable. */
export function expectAdvice(message: string | null | undefined, groupId: string): void {
  expect(message).to.match(/[^=]\bcounts\b/);
  const command = ['groups', 'config', groupId, '--set', 'streams.movable.stores=counts'];
  expect(movableCommandIn(message ?? '')).to.deep.equal(command);
}

export async function expectDiagnosis(app: StoreApplication): Promise<void> {
  expectAdvice((await app.findingsOnStores(1))[0], app.id);
}

/** Returns the library's warnings, before any drain, that the group cannot be drained. */
export function startupWarnings(log: readonly string[]): readonly string[] {
  const drainIndex = log.findIndex((line) => line.includes('Draining on SIGTERM'));
  const startup = drainIndex < 0 ? log : log.slice(0, drainIndex);
  return startup.filter((line) => line.includes('cannot be drained'));
}

/** Expects the library to have warned once at startup, and to have logged the refusal of its drain. */
export function expectWarningAndRefusal({ log, drain }: Outcome, groupId: string): void {
  const warnings = startupWarnings(log);
  expect(warnings, 'the warnings at startup').to.have.length(1);
  expectAdvice(warnings[0], groupId);
  expect(drain).to.contain('The drain is incomplete');
  expectAdvice(drain, groupId);
}
