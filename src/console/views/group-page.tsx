import { toApplication } from '../../admin/api/applications.ts';
import { SANDBOX_GROUP } from '../../cli/demo/sandbox-api.ts';
import { useResource } from '../api/use-resource.ts';
import { EmptyState } from '../components/empty-state.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Tab } from '../components/tab.tsx';
import { Id } from '../components/text.tsx';
import { VerdictAndState, VerdictBanner } from '../components/verdict.tsx';
import { groupHref } from '../lib/route.ts';
import { ClassicGroupPage } from './classic/classic-group-page.tsx';
import { ConfigView } from './config-view.tsx';
import { EpochsView } from './epochs/epochs-view.tsx';
import { LagView } from './lag/lag-view.tsx';
import { MachinesView } from './machines/machines-view.tsx';
import { OverviewView } from './overview/overview-view.tsx';
import { RebalancesView } from './rebalances/rebalances-view.tsx';
import { SandboxLink } from './sandbox/sandbox-link.tsx';
import { TasksView } from './tasks/tasks-view.tsx';
import { TimelineView } from './timeline/timeline-view.tsx';
import { TopologyView } from './topology/topology-view.tsx';
import { WhatIfView } from './what-if/what-if-view.tsx';

const VIEWS = [
  { name: 'overview', label: 'Overview', shortcut: '1', View: OverviewView },
  { name: 'tasks', label: 'Tasks', shortcut: '2', View: TasksView },
  { name: 'lag', label: 'Lag', shortcut: '3', View: LagView },
  { name: 'rebalances', label: 'Rebalances', shortcut: '4', View: RebalancesView },
  { name: 'timeline', label: 'Timeline', shortcut: 't', View: TimelineView },
  { name: 'epochs', label: 'Epochs', shortcut: '5', View: EpochsView },
  { name: 'machines', label: 'State machines', shortcut: '6', View: MachinesView },
  { name: 'topology', label: 'Topology', shortcut: '7', View: TopologyView },
  { name: 'what-if', label: 'What-if', shortcut: '8', View: WhatIfView },
  { name: 'config', label: 'Configuration', shortcut: '9', View: ConfigView },
];

type Props = { readonly groupId: string; readonly view: string };

export function GroupPage({ groupId, view }: Props) {
  const resource = useResource('group', { group: groupId });
  const View = VIEWS.find(({ name }) => name === view)?.View;
  const page = (
    <>
      <div class="row">
        <h1>
          <Id>{groupId}</Id>
        </h1>
        {resource.data && <VerdictAndState application={toApplication(resource.data)} />}
      </div>
      {groupId === SANDBOX_GROUP && <SandboxLink />}
      <Loaded resource={resource}>
        {(group) => (
          <>
            <VerdictBanner application={toApplication(group)} />
            <nav class="tabs" aria-label="Views">
              {VIEWS.map(({ name, label, shortcut }) => (
                <Tab
                  key={name}
                  href={groupHref(groupId, name)}
                  label={label}
                  shortcut={shortcut}
                  isCurrent={name === view}
                />
              ))}
            </nav>
            {View ? <View group={group} /> : <EmptyState title="This view does not exist" />}
          </>
        )}
      </Loaded>
    </>
  );
  // A group keeps its address when it migrates, so an open page follows it in both directions.
  const mayBeClassic = resource.data
    ? resource.data.state === 'Empty'
    : resource.error !== undefined;
  return mayBeClassic ? <ClassicGroupPage groupId={groupId} view={view} fallback={page} /> : page;
}
