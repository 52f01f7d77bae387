/** The synthetic load of the soak test. Each function repeats its work until a deadline. */

import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { AdminClient } from '../../src/client/admin.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { expectAccepted, ScriptedMember } from '../../src/client/member.ts';
import { formatHostPort, type HostPort } from '../../src/lib/host-port.ts';

export const TASKS_TOPIC = 'tasks';
export const BULK_TOPIC = 'bulk';

const MEMBERS_PER_GROUP = 10;
const STEP_MS = 500;
const RECORD_BYTES = 1024;
const RECORDS_PER_BURST = 2048;
const KCAT_TIMEOUT_MS = 60_000;

export type SoakLoad = {
  readonly gateway: HostPort;
  /** The deadline, as a value of `performance.now()`. */
  readonly endMs: number;
  /** The work that has been completed. The load functions update it. */
  readonly totals: { joins: number; deletedGroups: number; bytes: number };
};

type Joined = { readonly member: ScriptedMember; readonly connection: ClientConnection };

async function joinGroup({ gateway, totals }: SoakLoad, groupId: string): Promise<Joined> {
  const connection = await ClientConnection.open(gateway, { clientId: `soak-${totals.joins}` });
  const subtopologies = [{ subtopologyId: '0', sourceTopics: [TASKS_TOPIC] }];
  const member = new ScriptedMember(connection, { groupId, topology: { epoch: 0, subtopologies } });
  expectAccepted(await member.join(), 'join a group');
  totals.joins += 1;
  return { member, connection };
}

async function leaveGroup({ member, connection }: Joined): Promise<void> {
  expectAccepted(await member.leave(), 'leave a group');
  connection.close();
}

/** Keeps replacing the oldest member of a group. Every member has a connection of its own. */
export async function replaceMembers(load: SoakLoad, groupId: string): Promise<void> {
  const members: Joined[] = [];
  while (performance.now() < load.endMs) {
    members.unshift(await joinGroup(load, groupId));
    for (const oldest of members.splice(MEMBERS_PER_GROUP)) await leaveGroup(oldest);
    for (const { member } of members) expectAccepted(await member.acknowledge(), 'heartbeat');
    await sleep(STEP_MS);
  }
  for (const joined of members) await leaveGroup(joined);
}

/** Keeps creating a group with a new id and deleting it. */
export async function replaceGroups(load: SoakLoad): Promise<void> {
  while (performance.now() < load.endMs) {
    const groupId = `short-lived-${load.totals.deletedGroups}`;
    await leaveGroup(await joinGroup(load, groupId));
    const admin = await AdminClient.connect([load.gateway], { clientId: 'soak' });
    const { error } = await admin.deleteGroup(groupId).finally(() => admin.close());
    if (error !== 'NONE') throw new Error(`Cannot delete group ${groupId}: ${error}`);
    load.totals.deletedGroups += 1;
  }
}

/** Keeps producing a burst of records with kcat, reading it back and comparing it. */
export async function transferRecords(load: SoakLoad, folder: string): Promise<void> {
  const file = join(folder, 'records.txt');
  const target = ['-b', formatHostPort(load.gateway), '-t', BULK_TOPIC, '-p', '0'];
  const limits = { timeout: KCAT_TIMEOUT_MS, maxBuffer: 2 * RECORD_BYTES * RECORDS_PER_BURST };
  const kcat = (...args: string[]) => promisify(execFile)('kcat', [...target, ...args], limits);
  for (let offset = 0; performance.now() < load.endMs; offset += RECORDS_PER_BURST) {
    const records = Array.from(
      { length: RECORDS_PER_BURST },
      (_, index) => `${''.padEnd(RECORD_BYTES - 1, `${offset + index} `)}\n`,
    ).join('');
    await writeFile(file, records);
    await kcat('-P', '-l', file);
    const { stdout } = await kcat('-C', '-o', String(offset), '-c', String(RECORDS_PER_BURST));
    if (stdout !== records) throw new Error(`The records from offset ${offset} came back changed`);
    load.totals.bytes += 2 * records.length;
    await sleep(STEP_MS);
  }
}
