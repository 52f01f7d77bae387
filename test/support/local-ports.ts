import { readdirSync, readFileSync, readlinkSync } from 'node:fs';

/** Returns the local ports of a process's TCP sockets over IPv4. This needs Linux. */
export function localPortsOf(pid: number): Set<number> {
  const folder = `/proc/${pid}/fd`;
  const files = new Set(readdirSync(folder).map((fd) => targetOf(`${folder}/${fd}`)));
  const ports = new Set<number>();
  for (const line of readFileSync('/proc/net/tcp', 'utf8').split('\n').slice(1)) {
    const fields = line.trim().split(/\s+/);
    if (files.has(`socket:[${fields[9]}]`))
      ports.add(Number.parseInt(fields[1]?.split(':')[1] ?? '', 16));
  }
  return ports;
}

/** A descriptor can be closed after it has been listed. */
function targetOf(link: string): string {
  try {
    return readlinkSync(link);
  } catch {
    return '';
  }
}
