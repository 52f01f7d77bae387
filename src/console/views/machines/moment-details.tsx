import type { Moment, MomentMember } from '../../../admin/api/types.ts';
import { escapeLine } from '../../../lib/escape.ts';
import { CappedList } from '../../components/capped-list.tsx';
import { Card } from '../../components/card.tsx';
import { MemberStateBadge } from '../../components/member-state-badge.tsx';
import { Id, Text } from '../../components/text.tsx';
import { Time } from '../../components/time.tsx';
import { ROLE_LABELS, ROLES } from '../../lib/roles.ts';
import { hrefWith, useRoute } from '../../lib/route.ts';
import type { Timeline } from './timeline.ts';

const TASKS_SHOWN = 12;
const CAVEATS = {
  approximate: 'Members and tasks are approximate, because the journal lacks some changes.',
  unknown: 'Members and tasks are unknown, because an earlier release did not record them.',
};

type Props = {
  readonly timeline: Timeline;
  /** Null if the selected event is not retained. Undefined for a shard, and while loading. */
  readonly moment: Moment | null | undefined;
};

export function MomentDetails({ timeline: { shown, isUnknown }, moment }: Props) {
  if (isUnknown) return null;
  const title = shown ? (
    <>
      At <Time atMs={shown.atMs} />
    </>
  ) : (
    'Now'
  );
  const summary = moment && (
    <span class="detail">
      <strong>{moment.state}</strong> · group epoch {moment.groupEpoch} · assignment epoch{' '}
      {moment.assignmentEpoch}
    </span>
  );
  return (
    <Card title={title} actions={summary}>
      <section class="stack moment" aria-label="Selected moment">
        {moment && <MomentFacts moment={moment} />}
        {shown && !moment && (
          <Text>{`${shown.changes[0]?.from} → ${shown.changes[0]?.to} on ${shown.text}`}</Text>
        )}
        {!shown && <p class="muted">Select an event to see that moment.</p>}
      </section>
    </Card>
  );
}

function MomentFacts({ moment: { accuracy, members, lines } }: { readonly moment: Moment }) {
  const isFiltered = Boolean(useRoute().parameters['member']);
  return (
    <>
      {accuracy !== 'exact' && <p class="notice warning">{CAVEATS[accuracy]}</p>}
      {isFiltered && accuracy !== 'unknown' && members.length === 0 && (
        <p>The selected member is not in the group at this moment.</p>
      )}
      {members.map((member) => (
        <MemberTasks key={member.memberId} member={member} />
      ))}
      {lines.map((line, index) => (
        <p key={index} class="detail">
          <Text>{line}</Text>
        </p>
      ))}
    </>
  );
}

function MemberTasks({
  member: { memberId, name, state, held, added, removed },
}: {
  readonly member: MomentMember;
}) {
  const rows = ROLES.map((role) => {
    const received = new Set(added[role]);
    const kept = (held[role] ?? []).filter((task) => !received.has(task));
    // The changes come first, because a long list is cut off.
    const tasks = [
      ...(removed[role] ?? []).map((task) => ({ task, style: 'revoking', note: 'Released' })),
      ...Array.from(received, (task) => ({ task, style: `${role} added`, note: 'Received' })),
      ...kept.map((task) => ({ task, style: role, note: 'Held' })),
    ];
    return { role, tasks };
  }).filter(({ role, tasks }) => role === 'active' || tasks.length > 0);
  return (
    <>
      <div class="row">
        <a href={hrefWith({ member: memberId, machine: 'member' })}>
          <Id>{name}</Id>
        </a>
        {state !== null && <MemberStateBadge state={state} />}
        {state !== 'stable' && state !== 'removed' && (
          <span class="detail">{state ?? 'State not recorded'}</span>
        )}
      </div>
      <dl class="facts">
        {rows.map(({ role, tasks }) => (
          <div key={role}>
            <dt>{ROLE_LABELS[role]}</dt>
            <dd>
              <CappedList items={tasks} limit={TASKS_SHOWN}>
                {({ task, style, note }) => (
                  <span key={task} class={`chip ${style}`} title={`${escapeLine(task)}: ${note}`}>
                    {note === 'Received' && '+'}
                    {escapeLine(task)}
                  </span>
                )}
              </CappedList>
            </dd>
          </div>
        ))}
      </dl>
    </>
  );
}
