/**
 * The manual's rule for the room on a volume: the most tasks of one subtopology that a pod has a copy
 * of after a rollout in which each pod gets its tasks back before the next one drains.
 * See docs/examples/deployment/README.md#room-on-a-volume.
 */
export function roomForTasks(tasks: number, pods: number, standbys = 0): number {
  const copies = tasks * (1 + standbys);
  const forEachAbsence = Math.ceil(copies / (pods - 1)) - Math.floor(copies / pods);
  return Math.min(tasks, Math.ceil(copies / pods) + (pods - 1) * forEachAbsence);
}
