import type { TaskHistoryResponse } from '../../../admin/api/types.ts';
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
      <Loaded resource={resource}>
        {(history) =>
          history.events.length === 0 ? (
            <p class="muted">The journal has no entries about this task.</p>
          ) : (
            <>
              <Moves {...history} />
              <details class="steps" open={!history.moves?.length}>
                <summary>All steps</summary>
                <CappedList items={history.events.toReversed()} limit={20} layout="lines">
                  {(step) => <Step {...step} />}
                </CappedList>
              </details>
            </>
          )
        }
      </Loaded>
    </div>
  );
}

function Moves({ moves, laterStep }: TaskHistoryResponse) {
  const [last, ...earlier] = moves.toReversed();
  if (last === undefined) return null;
  return (
    <>
      <h3>Last move</h3>
      <Move {...last} />
      {laterStep && (
        <>
          <h3>Since then</h3>
          <Step {...laterStep} />
        </>
      )}
      {earlier.length > 0 && (
        <>
          <h3>Earlier moves</h3>
          <CappedList items={earlier} limit={5} layout="lines">
            {(move) => <Move {...move} />}
          </CappedList>
        </>
      )}
    </>
  );
}

function Move({ atMs, text, timing }: NonNullable<TaskHistoryResponse['moves']>[number]) {
  return (
    <div class="event ok">
      <p class="detail">
        <Time atMs={atMs} />
        {timing !== null && ` · ${timing}`}
      </p>
      <Text>{text}</Text>
    </div>
  );
}

function Step({ atMs, epoch, protocol, kind, text }: TaskHistoryResponse['events'][number]) {
  return (
    <div class={`event ${TONES[kind]}`}>
      <p class="detail">
        <Time atMs={atMs} /> · {protocol === 'classic' ? 'generation' : 'epoch'} {epoch}
      </p>
      <Text>{text}</Text>
    </div>
  );
}
