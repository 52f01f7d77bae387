import type { LagResponse } from '../../../lag/types.ts';
import { useResource } from '../../api/use-resource.ts';
import { LagValue, Note } from '../../components/lag-value.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { Stats } from '../../components/stats.tsx';
import { Text } from '../../components/text.tsx';
import type { ViewProps } from '../view-props.ts';
import { FIGURES } from './figures.ts';
import { LagHistory } from './lag-history.tsx';
import { LagTables } from './lag-tables.tsx';
import { verdictOf } from './verdict.ts';

const TASKS_MAX = 1_000;

export function LagView({ group: { groupId, members } }: ViewProps) {
  const resource = useResource('lag', { group: groupId, limit: TASKS_MAX });
  return (
    <Loaded resource={resource}>
      {(lag) => {
        const { tone, text } = verdictOf(lag, members);
        return (
          <>
            <section class={`verdict ${tone}`} aria-label="Lag summary">
              <Text>{text}</Text>
            </section>
            {lag.measuredAtMs !== null && (
              <>
                <Totals {...lag} />
                <LagHistory groupId={groupId} lag={lag} />
                <LagTables lag={lag} />
              </>
            )}
          </>
        );
      }}
    </Loaded>
  );
}

function Totals({ total, uncommittedPartitions }: LagResponse) {
  return (
    <Stats
      values={{
        'Records behind': (
          <>
            <LagValue lag={{ ...total, uncommittedPartitions }} />
            {total.unknownReason !== null && <Note>{total.unknownReason}</Note>}
          </>
        ),
        ...Object.fromEntries(FIGURES.map(({ title, text }) => [title, text(total)])),
      }}
    />
  );
}
