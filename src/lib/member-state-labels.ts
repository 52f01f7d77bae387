/** What the console calls each state of a member. The member machine lacks `away` and the next two. */
export const MEMBER_STATE_LABELS = {
  stable: 'Stable',
  unrevokedTasks: 'Revoking',
  unreleasedTasks: 'Waiting for tasks',
  away: 'Temporarily left',
  silent: 'Silent',
  disconnected: 'Disconnected',
  unknown: 'Unknown',
  removed: 'Removed',
} as const;

/** Returns the label of a state, or the name of a state that only a later release knows. */
export function memberStateLabel(state: string): string {
  return (MEMBER_STATE_LABELS as Readonly<Record<string, string>>)[state] ?? state;
}

/** Says how a member reaches the brokers. That is unknown until its first heartbeat after a load. */
export function memberModeLabel(isDirect: boolean | null): string {
  if (isDirect === null) return 'unknown';
  return isDirect ? 'direct' : 'gateway';
}
