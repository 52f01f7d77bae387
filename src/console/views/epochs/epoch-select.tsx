import type { RebalancesResponse } from '../../../admin/api/types.ts';
import { formatTime } from '../../lib/format.ts';
import { setParameters, useRoute } from '../../lib/route.ts';

type Props = {
  readonly label: string;
  readonly parameter: string;
  readonly defaultLabel: string;
  readonly epochs: RebalancesResponse['epochs'];
};

export function EpochSelect({ label, parameter, defaultLabel, epochs }: Props) {
  return (
    <label class="row muted">
      {label}
      <select
        value={useRoute().parameters[parameter] ?? ''}
        onChange={({ currentTarget }) =>
          setParameters({ [parameter]: currentTarget.value, page: undefined })
        }
      >
        <option value="">{defaultLabel}</option>
        {epochs.toReversed().map(({ epoch, atMs }) => (
          <option key={epoch} value={epoch}>
            {epoch} · {formatTime(atMs)}
          </option>
        ))}
      </select>
    </label>
  );
}
