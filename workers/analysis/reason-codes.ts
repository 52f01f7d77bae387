import {
  DEPARTURE_REASONS,
  type MoveReason,
  PLACEMENT_REASONS,
} from '../../machines/model/assignment-analysis.ts';

/** A reason is eight bits: one half says why the task left, the other why it is here, both counted from 1. 0: it is not new. */
const RADIX = 16;

/** Halves of codes; a sum of one of each is a code. */
export const DEPARTURE = numberReasons(DEPARTURE_REASONS, RADIX);
export const PLACEMENT = numberReasons(PLACEMENT_REASONS, 1);

function numberReasons<K extends string>(
  names: readonly K[],
  unit: number,
): Readonly<Record<K, number>> {
  return Object.fromEntries(names.map((name, i) => [name, (i + 1) * unit])) as Record<K, number>;
}

/** By code. */
const REASONS: readonly (MoveReason | undefined)[] = Array.from(
  { length: RADIX * RADIX },
  (_, code) => {
    const leaving = DEPARTURE_REASONS[Math.floor(code / RADIX) - 1];
    const landing = PLACEMENT_REASONS[(code % RADIX) - 1];
    return leaving === undefined || landing === undefined ? undefined : { leaving, landing };
  },
);

/** What can be seen from before and after, whoever assigned and whatever for. */
const OBSERVABLE_DEPARTURES: ReadonlySet<MoveReason['leaving']> = new Set([
  'unheard',
  'unowned',
  'staleOwner',
  'tooFewCopies',
  'copyPromoted',
]);

/** By code, of an assignor whose motives are not known. */
const CUSTOM_ASSIGNOR_REASONS: readonly (MoveReason | undefined)[] = REASONS.map((reason) => {
  if (reason === undefined) return undefined;
  const leaving = OBSERVABLE_DEPARTURES.has(reason.leaving) ? reason.leaving : 'assignor';
  return REASONS[DEPARTURE[leaving] + PLACEMENT.assignor];
});

/** What a code of `dense.activeReason` or `dense.standbyReason` stands for; undefined: the task is not new there. */
export function decodeReason(code: number): MoveReason | undefined {
  return REASONS[code];
}

/**
 * As {@link decodeReason}, of what a user's own assignor placed. Even shares and copies that there are already are what ours
 * go by: of another it is said what was to be placed, and that it placed it.
 */
export function decodeCustomAssignorReason(code: number): MoveReason | undefined {
  return CUSTOM_ASSIGNOR_REASONS[code];
}
