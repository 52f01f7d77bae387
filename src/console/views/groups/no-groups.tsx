import type { GroupListResponse } from '../../../admin/api/types.ts';
import { GATEWAY_FLAGS } from '../../../lib/gateway-flags.ts';
import { EmptyState } from '../../components/empty-state.tsx';

export function NoGroups({
  list: { mode, bootstrapAddress, brokersUnreachable, unavailableShards },
}: {
  readonly list: GroupListResponse;
}) {
  if (brokersUnreachable || unavailableShards > 0)
    return <EmptyState title="No groups can be shown at present" />;
  return (
    <EmptyState title="No groups yet">
      <p>A group appears here when its first member joins.</p>
      {mode === 'standalone' && (
        <p>
          Kafka Streams applications need a cluster, so first restart Headgate with the address of a
          broker and a new data directory. In a clone, run <code>npm start -- {GATEWAY_FLAGS}</code>
          .
        </p>
      )}
      <p>
        Start your application with <code>group.protocol=streams</code> and{' '}
        <code>bootstrap.servers={bootstrapAddress}</code>.
      </p>
      <p>
        To explore a live example instead, run <code>npx headgate demo --keep</code> in a clone, and
        open the address that it prints.
      </p>
    </EmptyState>
  );
}
