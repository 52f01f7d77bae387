import { useResource } from '../../api/use-resource.ts';
import { CappedList } from '../../components/capped-list.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { Text } from '../../components/text.tsx';
import { Time } from '../../components/time.tsx';

const TONES = {
  planned: 'info',
  warmup: 'warmup',
  assigned: 'ok',
  moved: 'ok',
  released: 'warning',
  note: 'neutral',
};

type Props = { readonly groupId: string; readonly task: string };

export function TaskHistory({ groupId, task }: Props) {
  const resource = useResource('task-history', { group: groupId, task });
  return (
    <div class="stack padded">
      <h3>History</h3>
      <Loaded resource={resource}>
        {({ events }) =>
          events.length === 0 ? (
            <p class="muted">The journal has no entries about this task.</p>
          ) : (
            <CappedList items={events.toReversed()} limit={20} layout="lines">
              {({ atMs, epoch, protocol, kind, text }) => (
                <div class={`event ${TONES[kind]}`}>
                  <p class="detail">
                    <Time atMs={atMs} /> · {protocol === 'classic' ? 'generation' : 'epoch'} {epoch}
                  </p>
                  <Text>{text}</Text>
                </div>
              )}
            </CappedList>
          )
        }
      </Loaded>
    </div>
  );
}
