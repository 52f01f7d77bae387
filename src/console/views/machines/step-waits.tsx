import { ScrollArea } from '../../components/scroll-area.tsx';
import { Text } from '../../components/text.tsx';

type Props = {
  /** Undefined unless an event is shown. */
  readonly sentences: readonly string[] | undefined;
};

/** Says what the group waited for after the selected event, beginning with the cause. */
export function StepWaits({ sentences }: Props) {
  return (
    <div class="card waits" aria-live="polite">
      <ScrollArea label="Waits">
        {sentences?.length ? (
          <p>
            {sentences.map((sentence, index) => (
              <span key={sentence} class={index === 0 ? 'cause' : undefined}>
                <Text>{sentence}</Text>{' '}
              </span>
            ))}
          </p>
        ) : (
          <p class="muted">
            {sentences
              ? 'No rebalance is in progress at this event.'
              : 'Select an event to see who waits for what.'}
          </p>
        )}
      </ScrollArea>
    </div>
  );
}
