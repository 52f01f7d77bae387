/**
 * Sends SIGKILL to every process in a process group. One signal covers the whole group, so a
 * concurrently spawned child cannot escape.
 *
 * @param leaderPid The pid of the group's leader, which may already have exited.
 */
export function killProcessGroup(leaderPid: number): void {
  try {
    process.kill(-leaderPid, 'SIGKILL');
  } catch {
    // The group has no processes left.
  }
}
