import { listApplications } from '../../../admin/api/applications.ts';
import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { Search } from '../../components/search.tsx';
import { Stats } from '../../components/stats.tsx';
import { Text } from '../../components/text.tsx';
import { formatCount, formatNumber } from '../../lib/format.ts';
import { useRoute } from '../../lib/route.ts';
import { SandboxLink } from '../sandbox/sandbox-link.tsx';
import { GroupTable } from './group-table.tsx';
import { NoGroups } from './no-groups.tsx';

const GROUPS_MAX = 1_000;

export function GroupsPage() {
  const search = useRoute().parameters['q'];
  const streams = useResource('groups', { search, limit: GROUPS_MAX });
  const classic = useResource('classic-groups', { search, limit: GROUPS_MAX });
  // The list waits for both responses, so that its rows do not move when the second arrives.
  const resource: typeof streams =
    (classic.data ?? classic.error ?? streams.error) === undefined ? {} : streams;
  const { data } = resource;
  const groups = listApplications(data?.groups ?? [], classic.data?.groups ?? []);
  const omitted = [data, classic.data].reduce(
    (count, list) => count + (list ? list.total - list.groups.length : 0),
    0,
  );
  // An empty list says nothing about the groups of unavailable shards.
  const hasCounts = data !== undefined && (groups.length > 0 || data.unavailableShards === 0);
  const sum = (field: 'members' | 'tasks') =>
    hasCounts ? groups.reduce((total, group) => total + group[field], 0) : '–';
  // A figure that does not cover every group says so.
  const filtered = search ? ' (filtered)' : '';
  const scope = filtered || (omitted > 0 ? ' (listed)' : '');
  return (
    <>
      <div class="row">
        <h1>Applications</h1>
        {data && (
          <span class="muted">
            {data.bootstrapAddress} · {data.mode} mode · version {data.version}
          </span>
        )}
      </div>
      {data?.brokersUnreachable && (
        <p class="notice error" role="alert">
          <strong>No broker is reachable from Headgate.</strong> Check the brokers, the network and
          Headgate's log before you restart any application.
        </p>
      )}
      {data && data.unavailableShards > 0 && (
        <p class="notice warning">
          This list omits the groups of{' '}
          {formatCount(data.unavailableShards, 'loading or failed shard')}.
        </p>
      )}
      {data && classic.error !== undefined && (
        <p class="notice warning">
          Cannot update the classic groups in this list: <Text>{classic.error}</Text>
        </p>
      )}
      {data && omitted > 0 && (
        <p class="notice info">
          This page covers the first {formatNumber(groups.length)} groups. Search to find the
          others.
        </p>
      )}
      {data?.mode === 'standalone' && <SandboxLink />}
      <Stats
        values={{
          [`Groups${filtered}`]: hasCounts ? groups.length + omitted : '–',
          [`Need attention${scope}`]: hasCounts
            ? groups.filter(({ trouble }) => trouble).length
            : '–',
          [`Members${scope}`]: sum('members'),
          [`Tasks${scope}`]: sum('tasks'),
        }}
      />
      <Card title="Groups" actions={<Search label="Search groups" />}>
        <Loaded resource={resource}>
          {(list) =>
            groups.length === 0 && !search ? (
              <NoGroups list={list} />
            ) : (
              <GroupTable list={list} groups={groups} />
            )
          }
        </Loaded>
      </Card>
    </>
  );
}
