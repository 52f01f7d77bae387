import type {
  ChangeOptions,
  ConfigEntry,
  ConfigResources,
  ConfigSynonym,
  Outcome,
} from '../server/ports.ts';
import type { Catalogue, Topic } from './catalogue.ts';
import type { TopicConfigReader } from './internal-topic-check.ts';
import { type TopicConfig, topicConfigs } from './topic-configs.ts';

const NO_OVERRIDES: ReadonlyMap<string, string> = new Map();

/** Exposes the configs of standalone topics to the config APIs. */
export class TopicConfigResources implements ConfigResources {
  readonly #catalogue: Catalogue;

  constructor(catalogue: Catalogue) {
    this.#catalogue = catalogue;
  }

  describe(name: string): readonly ConfigEntry[] | undefined {
    const topic = this.#catalogue.byName(name);
    return topic && [...topicConfigs].map(([config, row]) => toConfigEntry(topic, config, row));
  }

  overrides(name: string): ReadonlyMap<string, string> {
    return this.#catalogue.byName(name)?.configs ?? NO_OVERRIDES;
  }

  async alter(
    name: string,
    changes: ReadonlyMap<string, string | null>,
    options: ChangeOptions,
  ): Promise<Outcome> {
    const { error, message } = await this.#catalogue.alterConfigs(name, changes, options);
    return { error, message };
  }

  overridden(): readonly string[] {
    return this.#catalogue
      .list()
      .filter(({ configs }) => configs.size > 0)
      .map(({ name }) => name);
  }
}

/** Reads the effective configs of standalone topics. */
export function catalogueConfigReader(catalogue: Catalogue): TopicConfigReader {
  const defaults = [...topicConfigs].map(
    ([name, { defaultValue }]) => [name, defaultValue] as const,
  );
  return async (wanted) => {
    const topics = [...wanted.keys()].flatMap((name) => catalogue.byName(name) ?? []);
    const configs = new Map(
      topics.map((topic) => [topic.name, new Map([...defaults, ...topic.configs])]),
    );
    return { configs, errors: new Map() };
  };
}

function toConfigEntry(
  topic: Topic,
  name: string,
  { type, defaultValue }: TopicConfig,
): ConfigEntry {
  const override = topic.configs.get(name);
  const defaultSynonym: ConfigSynonym = { name, value: defaultValue, source: 'DEFAULT_CONFIG' };
  const synonyms: readonly ConfigSynonym[] =
    override === undefined
      ? [defaultSynonym]
      : [{ name, value: override, source: 'TOPIC_CONFIG' }, defaultSynonym];
  return {
    name,
    value: override ?? defaultValue,
    source: override === undefined ? 'DEFAULT_CONFIG' : 'TOPIC_CONFIG',
    type,
    readOnly: false,
    sensitive: false,
    synonyms,
    documentation: null,
  };
}
