import { Text } from '../../components/text.tsx';

type Props = {
  /** Undefined unless an event is shown. */
  readonly sentences: readonly string[] | undefined;
};

/** Says what the group waited for after the selected event, beginning with the cause. */
export function StepWaits({ sentences }: Props) {
  return (
    <section class="card waits" aria-label="Waits" aria-live="polite">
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
    </section>
  );
}
