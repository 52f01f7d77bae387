/** A threaded group with a takeover timeout of 4 s. */

import { expect } from 'chai';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import type { Context } from '../../../src/admin/api/diagnosis/finding.ts';
import { memberFindings } from '../../../src/admin/api/diagnosis/member-findings.ts';
import { namesOf } from '../../../src/admin/api/views/members.ts';
import { shardFor } from '../../../src/admin/dependencies.ts';
import { GROUP_ID } from '../machines/in-memory-coordinator.ts';
import { type Options, startGroup } from './threaded-group.ts';

export const TAKEOVER = { takeoverTimeoutMs: 4_000, heartbeatIntervalMs: 1_000 };

export type Group = Awaited<ReturnType<typeof startGroup>>;

export async function start(memberIds?: string[], options?: Options) {
  const group = await startGroup(memberIds, options);
  await group.changeSettings(TAKEOVER);
  await group.run(1_000);
  return group;
}

/** Stops the members just after a heartbeat. Returns the function that resumes them. */
export async function freeze(group: Group, ...memberIds: string[]) {
  for (const memberId of memberIds) await group.heartbeat(memberId);
  const connections = memberIds.map((memberId) => [memberId, group.silence(memberId)] as const);
  return () => {
    for (const [memberId, id] of connections) group.threadOf(memberId).connectionId = id;
  };
}

/** Returns a finding about the group's members, if the diagnosis has it. */
export function findingOf({ harness, clock }: Group, kind: string) {
  const view = harness.router.view(GROUP_ID) ?? expect.fail();
  const context = {
    ...view,
    settings: harness.settings,
    behaviour: resolveBehaviour('kip'),
    timers: shardFor(GROUP_ID, harness.shards.all).timers,
    names: runToCompletion(namesOf(view.group)),
    nowMs: clock.nowMs(),
  };
  return runToCompletion(memberFindings(context as Context)).find((draft) => draft?.kind === kind);
}
