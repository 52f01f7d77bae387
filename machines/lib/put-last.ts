/** Makes a key the newest one, and drops the oldest if the map is full. */
export function putLast<V>(map: Map<string, V>, key: string, value: V, sizeMax: number): void {
  map.delete(key);
  const [oldest = key] = map.set(key, value).keys();
  if (map.size > sizeMax) map.delete(oldest);
}
