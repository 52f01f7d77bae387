/**
 * Encodes the reason for a task move in one byte. The high four bits (the departure) say why the
 * task left its owner, and the low four (the placement) say why it went to the new one. Both are
 * numbered from 1, so the code 0 means that the task did not move.
 *
 * machines/model/assignment-analysis.ts describes each reason.
 */

import {
  DEPARTURE_REASONS,
  type MoveReason,
  PLACEMENT_REASONS,
} from '../../machines/model/assignment-analysis.ts';

const RADIX = 16;

/** A complete code is the sum of a departure code and a placement code. */
export const DEPARTURE = numberReasons(DEPARTURE_REASONS, RADIX);
export const PLACEMENT = numberReasons(PLACEMENT_REASONS, 1);

function numberReasons<K extends string>(
  names: readonly K[],
  unit: number,
): Readonly<Record<K, number>> {
  return Object.fromEntries(names.map((name, i) => [name, (i + 1) * unit])) as Record<K, number>;
}

/** The reason for each code. `leaving` is the departure and `landing` is the placement. */
const REASONS: readonly (MoveReason | undefined)[] = Array.from(
  { length: RADIX * RADIX },
  (_, code) => {
    const leaving = DEPARTURE_REASONS[Math.floor(code / RADIX) - 1];
    const landing = PLACEMENT_REASONS[(code % RADIX) - 1];
    return leaving === undefined || landing === undefined ? undefined : { leaving, landing };
  },
);

/** The departure reasons that assume nothing about the assignor's goals. */
const OBSERVABLE_DEPARTURES = [
  'unheard',
  'unowned',
  'staleOwner',
  'tooFewCopies',
  'copyPromoted',
] as const;

/** The result of {@link decodeCustomAssignorReason} for each code. */
const CUSTOM_ASSIGNOR_REASONS: readonly (MoveReason | undefined)[] = REASONS.map((reason) => {
  if (reason === undefined) return undefined;
  const leaving = OBSERVABLE_DEPARTURES.find((name) => name === reason.leaving) ?? 'assignor';
  return REASONS[DEPARTURE[leaving] + PLACEMENT.assignor];
});

/** Decodes a reason code. Returns undefined if the task did not move. */
export function decodeReason(code: number): MoveReason | undefined {
  return REASONS[code];
}

/**
 * Decodes a reason code for a custom assignor. Such an assignor may not aim for balance or state
 * reuse, so reasons based on those goals are replaced with `assignor`.
 */
export function decodeCustomAssignorReason(code: number): MoveReason | undefined {
  return CUSTOM_ASSIGNOR_REASONS[code];
}
