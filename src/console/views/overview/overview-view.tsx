import { useRef } from 'preact/hooks';
import { useLag } from '../../api/use-lag.ts';
import { useOutcome } from '../../api/use-outcome.ts';
import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { GroupLag } from '../../components/group-lag.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { Search } from '../../components/search.tsx';
import { StateAge } from '../../components/state-age.tsx';
import { Stats } from '../../components/stats.tsx';
import { formatCount, formatNumber } from '../../lib/format.ts';
import { DrainNotice, type DrainReport } from '../drains/drain-report.tsx';
import { Drains } from '../drains/drains.tsx';
import { StartDrain } from '../drains/start-drain.tsx';
import type { ViewProps } from '../view-props.ts';
import { Findings } from './findings.tsx';
import { MemberTable } from './member-table.tsx';

export function OverviewView({ group }: ViewProps) {
  const { groupId, held } = group;
  const resource = useResource('members', { group: groupId });
  const lag = useLag(groupId);
  const processes = resource.data?.processes ?? [];
  const [report, setReport] = useOutcome<DrainReport>(
    processes.map(({ processId, draining }) => `${processId} ${draining}`).join(),
  );
  const membersCard = useRef<HTMLDivElement>(null);
  const actions = (
    <>
      <StartDrain groupId={groupId} processes={processes} onReport={setReport} />
      <Search label="Search by name, id or host" />
    </>
  );
  return (
    <>
      <Stats
        values={{
          'Time in state': <StateAge sinceMs={group.stateSinceMs} nowMs={group.nowMs} />,
          Processes: group.processes,
          Members: group.members,
          'Active tasks': `${formatNumber(held.active)} / ${formatNumber(group.tasks)}`,
          Standbys: held.standby,
          'Warm-ups': held.warmup,
          Lag: group.lag || lag ? <GroupLag group={group} /> : null,
        }}
      />
      <Findings group={group} />
      <Drains
        group={group}
        onReport={setReport}
        onFocusLost={() => membersCard.current?.focus({ preventScroll: true })}
      />
      {report && <DrainNotice report={report} />}
      <div ref={membersCard} tabIndex={-1}>
        <Card title="Members" actions={actions}>
          <Loaded resource={resource}>
            {({ members }) => <MemberTable groupId={groupId} members={members} lag={lag} />}
          </Loaded>
        </Card>
      </div>
      <p class="detail">
        Group epoch {group.groupEpoch} · assignment epoch {group.assignmentEpoch} · topology epoch{' '}
        {group.topologyEpoch ?? '–'} · assignor {group.assignor ?? '–'} ·{' '}
        {formatCount(group.standbyReplicas, 'standby replica')}
      </p>
    </>
  );
}
