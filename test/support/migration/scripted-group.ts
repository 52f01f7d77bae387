import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { MigrationStatus } from '../../../src/gateway/migration/status.ts';
import { fetchWithToken } from '../security/admin-token.ts';
import { WireClient } from '../server/wire-client.ts';
import { waitFor } from '../wait-for.ts';
import { GroupAudit } from './group-audit.ts';
import {
  ClassicMember,
  type MemberOptions,
  PARTITIONS,
  type ScriptedMember,
  StreamsMember,
} from './scripted-members.ts';

const TIMEOUT_MS = 50_000;

/** The ports of a gateway. A test changes them when another process takes its place. */
export type GatewayPorts = { port: number; adminPort: number };

/** Follows and controls one group's migration through the admin API. */
export class MigrationOperator {
  readonly groupId: string;
  protected readonly gateway: GatewayPorts;
  protected readonly intervalMs: number;

  constructor(gateway: GatewayPorts, groupId: string, intervalMs = 200) {
    this.gateway = gateway;
    this.groupId = groupId;
    this.intervalMs = intervalMs;
  }

  /** Resolves to undefined while the group does not exist or its shard is loading. */
  async status(): Promise<MigrationStatus | undefined> {
    const response = await fetchWithToken(this.#url);
    const status = (await response.json()) as MigrationStatus;
    return response.ok ? status : undefined;
  }

  async until(description: string, isTrue: () => unknown): Promise<void> {
    const options = { timeoutMs: TIMEOUT_MS, pause: () => sleep(this.intervalMs) };
    try {
      await waitFor(description, async () => Boolean(await isTrue()), options);
    } catch (cause) {
      const status = JSON.stringify(await this.status().catch(String));
      throw new Error(`Group ${this.groupId}: ${cause}. Its status is ${status}`, { cause });
    }
  }

  /** Waits until the group is in the phase and nothing blocks its next step. */
  reach(phase: MigrationStatus['phase']): Promise<void> {
    return this.until(`phase ${phase}`, async () => {
      const status = await this.status();
      return status?.phase === phase && status.blockers.length === 0;
    });
  }

  /** Starts a hand-back as soon as nothing blocks it. */
  handBack(): Promise<void> {
    const request = { method: 'POST', body: '{}', headers: { 'content-type': 'application/json' } };
    return this.until('the hand-back to start', async () => {
      const response = await fetchWithToken(`${this.#url}/hand-back`, request);
      await response.text();
      return response.ok;
    });
  }

  get #url(): string {
    return `http://127.0.0.1:${this.gateway.adminPort}/groups/${encodeURIComponent(this.groupId)}/migration`;
  }
}

/** A group of scripted members whose requests are audited. */
export class ScriptedGroup extends MigrationOperator {
  readonly audit = new GroupAudit();
  readonly #members: ScriptedMember[] = [];

  get memberIds(): readonly string[] {
    return this.#members.map(({ memberId }) => memberId);
  }

  classic(clientId: string, options: Partial<MemberOptions> = {}): ClassicMember {
    return this.#add(new ClassicMember(this.#options(clientId, options)));
  }

  streams(clientId: string, options: Partial<MemberOptions> = {}): StreamsMember {
    return this.#add(new StreamsMember(this.#options(clientId, options)));
  }

  /** Starts a dynamic and a static classic member, and waits until a takeover could begin. */
  async startClassic(
    options: Partial<MemberOptions> = {},
  ): Promise<[ClassicMember, ClassicMember]> {
    const a = this.classic('a', options);
    await this.sharing(a);
    const b = this.classic('b', { instanceId: 'b', ...options });
    await this.until('the second member', () => !b.mustRejoin);
    await this.reach('Upstream');
    return [a, b];
  }

  /** Leaves the gateway hosting a dynamic and a static classic member, which both own tasks. */
  async startHosted(
    origin: 'takeover' | 'native',
    options: Partial<MemberOptions> = {},
  ): Promise<[ClassicMember, ClassicMember]> {
    const imported = origin === 'takeover' ? await this.startClassic(options) : undefined;
    const streams = this.streams('s');
    await this.until('a task for the streams member', () => streams.owned.length);
    const members = imported ?? [
      this.classic('a', options),
      this.classic('b', { instanceId: 'b', ...options }),
    ];
    await this.sharing(...members, streams);
    await streams.leave();
    await this.sharing(...members);
    await this.reach('Hosted');
    return members;
  }

  /** Waits until each member owns some tasks, and together they own each task once. */
  sharing(...members: ScriptedMember[]): Promise<void> {
    return this.until('the members to share the tasks', () => {
      const shares = members.map(({ owned }) => owned);
      return (
        shares.every(({ length }) => length > 0) && `${shares.flat().sort()}` === `${PARTITIONS}`
      );
    });
  }

  /** Checks that the members can still commit and that the audit has found nothing. */
  async expectUnharmed(...members: ClassicMember[]): Promise<void> {
    for (const member of members) {
      const { commits } = member;
      await this.until('a commit', () => member.commits > commits || this.audit.violations.length);
    }
    expect(this.audit.violations, this.groupId).to.deep.equal([]);
  }

  kill(): void {
    for (const member of this.#members) member.kill();
  }

  #options(clientId: string, options: Partial<MemberOptions>): MemberOptions {
    const { groupId, audit, intervalMs } = this;
    return {
      groupId,
      audit,
      intervalMs,
      clientId,
      connect: () => WireClient.connect(this.gateway.port),
      ...options,
    };
  }

  #add<Member extends ScriptedMember>(member: Member): Member {
    this.#members.push(member);
    return member.start();
  }
}
