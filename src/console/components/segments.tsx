import { hrefWith } from '../lib/route.ts';

type Props = {
  readonly label: string;
  readonly parameter: string;
  readonly selected: string;
  /** Labels by parameter value. */
  readonly options: Readonly<Record<string, string>>;
};

/** Links that switch one URL parameter between a few values. */
export function Segments({ label, parameter, selected, options }: Props) {
  return (
    <nav class="segments" aria-label={label}>
      {Object.entries(options).map(([value, text]) => (
        <a
          key={value}
          href={hrefWith({ [parameter]: value, page: undefined })}
          aria-current={value === selected}
        >
          {text}
        </a>
      ))}
    </nav>
  );
}
