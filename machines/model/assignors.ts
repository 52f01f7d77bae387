/** The built-in assignors. The first is Kafka's default and the fallback for an unknown name. */
export const ASSIGNORS = ['sticky', 'balanced', 'highly_available'] as const;

export type AssignorName = (typeof ASSIGNORS)[number];

/** Returns the assignor to use when none is configured (KIP-1071). */
export function defaultAssignorFor(isStateful: boolean): AssignorName {
  return isStateful ? 'highly_available' : 'sticky';
}

/** Why a custom assignor produced no usable assignment. These values are public metric labels. */
export const MODULE_FAULTS = [
  /** The module failed to load or does not export an assignor. */
  'load',
  'threw',
  /** The assignor exceeded its time limit. */
  'timeout',
  /** The assignor's process exited. */
  'ended',
  /** The assignor exceeded its memory limit. */
  'memory',
  /** The returned value is not a well-formed assignment for the problem. */
  'invalid',
  /** The assignment violates one of the invariants that every assignment must satisfy. */
  'broken',
  /** Too many groups are waiting for the assignor. */
  'busy',
  /** The circuit breaker is open after repeated failures. */
  'resting',
  /** The group is configured to use an assignor that is not registered. */
  'missing',
] as const;

export type ModuleFaultName = (typeof MODULE_FAULTS)[number];

/**
 * Records that another assignor ran in place of a custom one. The admin API returns this object as
 * `standIn`, so its field names are public.
 */
export type AssignorFallback = {
  readonly assignor: string;
  readonly insteadOf: string;
  readonly fault: ModuleFaultName;
  /** A description of the fault, without a trailing period. */
  readonly reason: string;
};

/** Describes a fallback for operators, distinguishing a failed assignor from a skipped one. */
export function fallbackText({ assignor, insteadOf, fault, reason }: AssignorFallback): string {
  return `Assigned by ${assignor}, because ${FAULT_TEXT[fault](insteadOf)}: ${reason}`;
}

const failed = (name: string) => `the custom assignor ${name} failed`;
const skipped = (name: string) => `the custom assignor ${name} was skipped`;

const FAULT_TEXT: Readonly<Record<ModuleFaultName, (name: string) => string>> = {
  load: failed,
  threw: failed,
  timeout: failed,
  ended: failed,
  memory: failed,
  invalid: failed,
  broken: failed,
  busy: skipped,
  resting: skipped,
  missing: (name) => `the configured assignor ${name} is not registered`,
};
