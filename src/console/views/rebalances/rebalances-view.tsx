import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { Search } from '../../components/search.tsx';
import { ClassicRebalances } from '../classic/classic-rebalances.tsx';
import type { ViewProps } from '../view-props.ts';
import { RebalanceTable } from './rebalance-table.tsx';
import { TimeStrip } from './time-strip.tsx';

export function RebalancesView({ group: { groupId } }: ViewProps) {
  const resource = useResource('rebalances', { group: groupId });
  const classic = useResource('classic-rebalances', { group: groupId }).data;
  return (
    <>
      <Card title="Rebalances" actions={<Search label="Search triggers" />}>
        <Loaded resource={resource}>
          {(history) => (
            <>
              <TimeStrip history={history} />
              <RebalanceTable groupId={groupId} history={history} />
              {history.rebalances.length > 0 && (
                <footer class="detail">Select a rebalance to step through its events.</footer>
              )}
            </>
          )}
        </Loaded>
      </Card>
      {classic && classic.rebalances.length > 0 && <ClassicRebalances history={classic} />}
    </>
  );
}
