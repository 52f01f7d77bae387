/**
 * What a line of a journal entry is about, so that no reader depends on its wording. It is stored
 * and served as JSON. Readers must treat a kind that they do not know as `note`.
 */
export type LineFacts = {
  /**
   * `planned` and `plannedStandby` describe a new target assignment, and `warmup` the intermediate
   * one. `assigned` and `revoked` repeat a `tasksChanged` event of the same entry.
   */
  readonly kind: 'planned' | 'plannedStandby' | 'warmup' | 'assigned' | 'revoked' | 'note';
  /** The ids of the tasks that the line names. It may count further tasks without naming them. */
  readonly tasks?: readonly string[];
};

export const NOTE: LineFacts = { kind: 'note' };

export function plannedKind(role: 'active' | 'standby'): LineFacts['kind'] {
  return role === 'active' ? 'planned' : 'plannedStandby';
}
