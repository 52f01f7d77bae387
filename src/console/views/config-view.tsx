import type { ConfigResponse } from '../../admin/api/types.ts';
import { useResource } from '../api/use-resource.ts';
import { Card } from '../components/card.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Search, useSearch } from '../components/search.tsx';
import { type Column, Table } from '../components/table.tsx';
import { Text } from '../components/text.tsx';
import type { ViewProps } from './view-props.ts';

const SOURCES: Readonly<Record<string, string>> = {
  GROUP_CONFIG: 'Group',
  DYNAMIC_BROKER_CONFIG: 'Broker (dynamic)',
  DYNAMIC_DEFAULT_BROKER_CONFIG: 'All brokers (dynamic)',
  STATIC_BROKER_CONFIG: 'Broker',
};

const COLUMNS: readonly Column<ConfigResponse['settings'][number]>[] = [
  {
    title: 'Setting',
    sortKey: ({ name }) => name,
    cell: ({ name }) => (
      <strong>
        <Text>{name}</Text>
      </strong>
    ),
  },
  { title: 'Value', cell: ({ value }) => <Text>{value || '–'}</Text> },
  {
    title: 'Source',
    sortKey: ({ source }) => source,
    cell: ({ source }) =>
      source === 'DEFAULT_CONFIG' ? (
        <span class="muted">Default</span>
      ) : (
        <span class="badge info">{SOURCES[source] ?? source}</span>
      ),
  },
];

export function ConfigView({ group: { groupId, assignor } }: ViewProps) {
  const resource = useResource('config', { group: groupId });
  const matches = useSearch();
  return (
    <Card title="Configuration" actions={<Search label="Search settings" />}>
      <Loaded resource={resource}>
        {({ settings }) => (
          <Table
            label="Settings"
            stacks
            columns={COLUMNS}
            rows={settings.filter(({ name }) => matches(name))}
            rowKey={({ name }) => name}
            empty="No setting matches the search"
          />
        )}
      </Loaded>
      <footer>
        <p>
          {assignor !== null && <Text>{`The assignor in use is ${assignor}. `}</Text>}
          Change a setting with <code>headgate groups config</code>.
        </p>
      </footer>
    </Card>
  );
}
