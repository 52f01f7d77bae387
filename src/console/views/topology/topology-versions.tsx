import { useResource } from '../../api/use-resource.ts';
import { CappedList } from '../../components/capped-list.tsx';
import { Card } from '../../components/card.tsx';
import { countColumn } from '../../components/count-column.ts';
import { Loaded } from '../../components/loaded.tsx';
import { Table } from '../../components/table.tsx';
import { Text } from '../../components/text.tsx';
import { Time } from '../../components/time.tsx';
import { hrefWith, useRoute } from '../../lib/route.ts';

const CHANGES = {
  added: ['Added', 'ok'],
  removed: ['Removed', 'error'],
  changed: ['Changed', 'info'],
};

/** Lists the stored topology descriptions, and what the selected or latest one changed. */
export function TopologyVersions({ groupId }: { readonly groupId: string }) {
  const { data, error } = useResource('topology/versions', { group: groupId });
  const requested = Number(useRoute().parameters['version']);
  if (data === undefined)
    return error ? (
      <p class="detail">
        <Text>{`Topology versions are not available. ${error}`}</Text>
      </p>
    ) : null;
  const { versions, current } = data;
  if (versions.length === 0) return null;
  const comparable = versions.slice(1).map(({ version }) => version);
  const selected = comparable.includes(requested) ? requested : comparable.at(-1);
  return (
    <Card title="Versions">
      <Table<(typeof versions)[number]>
        label="Topology versions"
        prefix="versions-"
        columns={[
          {
            title: 'Version',
            class: 'narrow',
            cell: ({ version }) => (
              <>
                {comparable.includes(version) ? (
                  <a href={hrefWith({ version })} aria-current={version === selected}>
                    Version {version}
                  </a>
                ) : (
                  `Version ${version}`
                )}{' '}
                {version === current && <span class="badge ok">Current</span>}
              </>
            ),
          },
          {
            title: 'Stored',
            cell: ({ storedAtMs }) => (storedAtMs === null ? '–' : <Time atMs={storedAtMs} />),
          },
          countColumn('Topology epoch', ({ topologyEpoch }) => topologyEpoch),
          countColumn('Subtopologies', ({ subtopologies }) => subtopologies),
          countColumn('Nodes', ({ nodes }) => nodes),
        ]}
        rows={versions.toReversed()}
        rowKey={({ version }) => version}
        empty="No versions"
      />
      {selected !== undefined && <Changes groupId={groupId} version={selected} />}
    </Card>
  );
}

function Changes({ groupId, version }: { readonly groupId: string; readonly version: number }) {
  const resource = useResource('topology/diff', { group: groupId, to: version });
  return (
    <Loaded resource={resource}>
      {({ from, to, changes }) => (
        <section class="stack part" aria-label="Topology changes">
          <h3>
            Changes from version {from.version} to {to.version}
          </h3>
          <CappedList items={changes} limit={20} layout="lines">
            {({ change, kind, name, fields }) => (
              <div key={`${kind} ${name}`} class={`event ${CHANGES[change][1]}`}>
                <Text>{`${CHANGES[change][0]} ${kind} ${name}`}</Text>
                {change === 'changed' &&
                  fields.map(({ field, from: before, to: after }) => (
                    <p key={field} class="detail">
                      <Text>{`${field}: ${before.join(', ') || 'none'} → ${after.join(', ') || 'none'}`}</Text>
                    </p>
                  ))}
              </div>
            )}
          </CappedList>
        </section>
      )}
    </Loaded>
  );
}
