/**
 * Ends all processes of a group at once, as far as there are any: whoever starts another one meanwhile takes it along.
 *
 * @param leaderPid the id of the process that the group was made with; the group is there as long as anyone in it.
 */
export function killProcessGroup(leaderPid: number): void {
  try {
    process.kill(-leaderPid, 'SIGKILL');
  } catch {
    // Nobody is left.
  }
}
