import { useLayoutEffect } from 'preact/hooks';
import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { EmptyState } from '../../components/empty-state.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { Search } from '../../components/search.tsx';
import { setParameters, useRoute } from '../../lib/route.ts';
import type { ViewProps } from '../view-props.ts';
import { EpochAssignment } from './epoch-assignment.tsx';
import { EpochComparison } from './epoch-comparison.tsx';
import { EpochSelect } from './epoch-select.tsx';

export function EpochsView({ group: { groupId } }: ViewProps) {
  const resource = useResource('rebalances', { group: groupId });
  const epochs = resource.data?.epochs ?? [];
  const { from, epoch: linked } = useRoute().parameters;
  const epoch = linked || epochs.at(-1)?.epoch.toString();
  // The URL of a comparison names both epochs, so that a copy of it shows the same changes later.
  useLayoutEffect(() => {
    if (from && epoch && !linked) setParameters({ epoch });
  }, [from, epoch, linked]);
  const actions = (
    <>
      <EpochSelect label="Epoch" parameter="epoch" defaultLabel="Latest" epochs={epochs} />
      <EpochSelect label="Compare with" parameter="from" defaultLabel="None" epochs={epochs} />
      <Search label="Search by task or member" />
    </>
  );
  return (
    <Loaded resource={resource}>
      {() =>
        epoch === undefined ? (
          <EmptyState title="The journal has no assignments of this group" />
        ) : (
          <Card
            title={
              from ? `Changes from epoch ${from} to epoch ${epoch}` : `Assignment at epoch ${epoch}`
            }
            actions={actions}
          >
            {from ? (
              <EpochComparison groupId={groupId} from={from} to={epoch} />
            ) : (
              <EpochAssignment groupId={groupId} epoch={epoch} />
            )}
          </Card>
        )
      }
    </Loaded>
  );
}
