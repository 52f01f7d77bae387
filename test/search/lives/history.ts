/**
 * Remembers what has happened to an application, and so knows which stops have a cause, and which
 * exception of the manual covers a stop, a wrong result or a restoration.
 */

import { isDeepStrictEqual } from 'node:util';
import type { ExceptionId } from '../../support/exceptions.ts';
import type { Application, Life, Mode } from './life.ts';
import { type Output, STORES, type Store, storeOf } from './model.ts';

/** Why a stop is justified, and the exception that allows it where the classic protocol is right. */
export type Cause = {
  readonly kind: 'lostChangelog' | 'replacedStore' | 'unreadMarkers' | 'partitions';
  readonly stores: readonly Store[];
  readonly excuse?: ExceptionId;
};

/** Returns a part of the name of a store's changelog that identifies it, or undefined if it has none. */
export function changelogOf(store: Store, application: Application): string | undefined {
  const { isLogged, storeName, hasMarks, hasTable, isOptimized } = application;
  if (store === 'count') return isLogged ? `-${storeName ?? 'STATE-STORE'}-` : undefined;
  if (store === 'marks') return hasMarks ? '-marks-' : undefined;
  if (store === 'table' && hasTable) return isOptimized ? '-in2' : '-table-';
  return undefined;
}

/** A filter renumbers a generated name. */
function identityOf(store: Store, application: Application): string {
  const isShifted = store === 'count' && application.storeName === null && application.hasFilter;
  return `${changelogOf(store, application)}${isShifted ? 'shifted' : ''}`;
}

export class History {
  mode: Mode;
  /** The version with which instances start. */
  version: Application;
  /** The version that has last had right results, and the different one before it. */
  working: Application;
  previous: Application | undefined;
  hasGrown = false;
  /** Whether a tool has set all offsets of an input during this stop. */
  looksReset = false;
  hasLostRepartitionTopic = false;
  /** Whether an instance has run without the library, or the library has kept a stale copy. */
  hasUncheckedCopies = false;
  /** Whether it has been reset during this stop, so that no version can lose state. */
  #isReset = false;
  readonly #life: Life;
  /** The stores whose changelog was deleted, until that loss is accepted or reset. */
  readonly #lost = new Set<Store>();
  readonly #usedChangelogs = new Set<string>();
  /** The known gaps into which the life has run, by the stores whose values they can make wrong. */
  readonly #gaps = new Map<Store | 'all', ExceptionId>();
  /** What has happened since the last right results, and can let a deleted row return. */
  readonly #absences = new Set<'copy' | 'tombstones'>();

  constructor(life: Life) {
    this.#life = life;
    this.mode = life.mode;
    this.version = life.application;
    this.working = life.application;
  }

  /** Whether the version has an internal changelog. */
  get hasChangelog(): boolean {
    const { isLogged, hasMarks, hasTable, isOptimized, hasSpare } = this.working;
    return isLogged || hasMarks || hasSpare || (hasTable && !isOptimized);
  }

  /** The stores to which the new version gives another changelog. Switching the optimization on loses nothing. */
  get replacedStores(): readonly Store[] {
    return STORES.filter(
      (store) =>
        identityOf(store, this.working) !== identityOf(store, this.version) &&
        !(store === 'table' && this.version.isOptimized),
    );
  }

  deleteChangelog(store: Store): void {
    this.#lost.add(store);
  }

  /** Notes a known gap that can make a store's values wrong from now on. */
  openGap(store: Store | 'all', id: ExceptionId): void {
    this.#gaps.set(store, id);
  }

  /** Notes that a task continues from a copy that has been away, or that a kill has set back. */
  returnWithCopy(): void {
    this.#absences.add('copy');
  }

  outlastTombstones(): void {
    this.#absences.add('copy').add('tombstones');
  }

  /** Notes the gaps that a start with the present version and mode runs into. */
  start(): void {
    this.hasUncheckedCopies ||= this.mode !== 'direct';
    for (const store of [...this.#lost, ...this.replacedStores]) {
      if (this.mode === 'classic') this.openGap(store, 'earlierLoss');
      else if (this.looksReset) this.openGap(store, 'assumedReset');
    }
    for (const store of this.replacedStores)
      if (this.#usedChangelogs.has(identityOf(store, this.version)))
        this.openGap(store, 'resumedChangelog');
    const [old, next] = [this.working, this.version];
    const gainsChangelog = (next.hasSpare && !old.hasSpare) || next.isOptimized !== old.isOptimized;
    if (gainsChangelog && !next.isLogged && this.#life.guarantee === 'exactly-once')
      this.openGap('count', 'wipeForNewStore');
  }

  /** Notes that the present version has had right results. */
  work(): void {
    if (!isDeepStrictEqual(this.version, this.working)) this.previous = this.working;
    this.working = this.version;
    for (const store of STORES) this.#usedChangelogs.add(identityOf(store, this.version));
    // Expired offsets and returning rows show in the first results after their cause.
    this.#gaps.delete('all');
    this.#absences.clear();
    this.looksReset = false;
    this.#isReset = false;
    this.hasLostRepartitionTopic = false;
  }

  accept({ stores }: Cause): void {
    for (const store of stores) this.#lost.delete(store);
  }

  reset(): void {
    // A reset can leave the changelogs of earlier versions.
    for (const facts of [this.#lost, this.#gaps, this.#absences]) facts.clear();
    this.#isReset = true;
    this.working = this.version;
    this.previous = undefined;
  }

  /** Returns the cause that a message names, if the life has given the application that cause to stop. */
  causeOf(message: string): Cause | undefined {
    if (this.#isReset) return undefined;
    const isNamed = (store: Store) => message.includes(changelogOf(store, this.working) ?? '\0');
    const lost = [...this.#lost].filter(isNamed);
    if (lost.length > 0) return { kind: 'lostChangelog', stores: lost, excuse: 'refusedLoss' };
    const replaced = this.replacedStores.filter(isNamed);
    if (replaced.length > 0 && !isDeepStrictEqual(this.version, this.previous))
      return { kind: 'replacedStore', stores: replaced, excuse: 'refusedReplacement' };
    const isRenamed =
      this.version.repartition === 'unnamed' && this.version.hasFilter !== this.working.hasFilter;
    const mayLookUnread =
      this.#life.guarantee === 'exactly-once' && (isRenamed || this.hasLostRepartitionTopic);
    if (mayLookUnread && message.includes('-repartition'))
      return { kind: 'unreadMarkers', stores: [], excuse: 'unreadMarkers' };
    if (this.hasGrown && /partitions, expected|invalid partitions/.test(message))
      return { kind: 'partitions', stores: [] };
    return undefined;
  }

  /** Returns the exceptions that cover a wrong output, or undefined unless they cover every wrong key. */
  excusesOf(actual: Output, expected: Output): readonly ExceptionId[] | undefined {
    const excuses = Object.keys({ ...actual, ...expected })
      .filter((key) => !isDeepStrictEqual(actual[key], expected[key]))
      .map((key) => this.#excuseOf(storeOf(key), actual[key] ?? [], expected[key] ?? []));
    const known = excuses.filter((id) => id !== undefined);
    return known.length === excuses.length ? [...new Set(known)] : undefined;
  }

  #excuseOf(
    store: Store | undefined,
    actual: readonly string[],
    expected: readonly string[],
  ): ExceptionId | undefined {
    // Only expired offsets can repeat or skip a record. The other gaps change its value.
    if (store === undefined || actual.length !== expected.length) return this.#gaps.get('all');
    const hasOnlyReturned = expected.every(
      (value, index) => value === actual[index] || value.endsWith('=none'),
    );
    const gap = this.#gaps.get('all') ?? this.#gaps.get(store);
    if (gap !== undefined || !hasOnlyReturned) return gap;
    if (store === 'table' && this.#absences.has('tombstones')) return 'missedTombstone';
    return this.hasUncheckedCopies && this.#absences.has('copy') ? 'staleCopy' : undefined;
  }
}
