import type { ConfigResponse } from '../../admin/api/types.ts';
import { useResource } from '../api/use-resource.ts';
import { Card } from '../components/card.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Search, useSearch } from '../components/search.tsx';
import { type Column, Table } from '../components/table.tsx';
import { Text } from '../components/text.tsx';
import type { ViewProps } from './view-props.ts';

type Setting = ConfigResponse['settings'][number] & { readonly note?: string };

const SOURCES: Readonly<Record<string, string>> = {
  GROUP_CONFIG: 'Group',
  DYNAMIC_BROKER_CONFIG: 'Broker (dynamic)',
  DYNAMIC_DEFAULT_BROKER_CONFIG: 'All brokers (dynamic)',
  STATIC_BROKER_CONFIG: 'Broker',
};

const COLUMNS: readonly Column<Setting>[] = [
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
    cell: ({ source, note }) => (
      <div>
        {source === 'DEFAULT_CONFIG' ? (
          <span class="muted">Default</span>
        ) : (
          <span class="badge info">{SOURCES[source] ?? source}</span>
        )}{' '}
        {note && (
          <span class="muted">
            <Text>{note}</Text>
          </span>
        )}
      </div>
    ),
  },
];

/** The topology can determine the default assignor, and a selected one may not be loaded. */
function withAssignorInUse(setting: Setting, assignor: string | null): Setting {
  const { name, value, source } = setting;
  if (name !== 'streams.assignor.name' || assignor === null || assignor === value) return setting;
  return source === 'DEFAULT_CONFIG'
    ? { ...setting, value: assignor, note: 'for this topology' }
    : { ...setting, note: `not available; using ${assignor} instead` };
}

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
            rows={settings
              .filter(({ name }) => matches(name))
              .map((setting) => withAssignorInUse(setting, assignor))}
            rowKey={({ name }) => name}
            empty="No setting matches the search"
          />
        )}
      </Loaded>
      <footer>
        <p>
          {assignor !== null && <Text>{`The assignor in use is ${assignor}. `}</Text>}
          Change a setting with <code>npx headgate groups config GROUP --set KEY=VALUE</code> in a
          clone.
        </p>
      </footer>
    </Card>
  );
}
