import { readFileSync } from 'node:fs';
import { expect } from 'chai';
import { streamsGroupConfigs } from '../../machines/config/streams-group-configs.ts';
import { settingNames, settingsByName } from '../../src/config/definitions.ts';
import { renderSettingsDocs } from '../../src/config/settings-docs.ts';

describe('renderSettingsDocs()', () => {
  it('matches docs/reference/settings.md', () => {
    const written = readFileSync('docs/reference/settings.md', 'utf8');
    expect(written, 'run: headgate config --markdown > docs/reference/settings.md').to.equal(
      renderSettingsDocs(),
    );
  });

  it('names the settings that have no effect in one sentence', () => {
    const [sentence = ''] =
      /^Headgate validates these settings .*/m.exec(renderSettingsDocs()) ?? [];
    const names = Array.from(sentence.matchAll(/`([^`]+)`/g), ([, name]) => name);
    expect(names).to.include('group.coordinator.threads');
    expect(names).to.deep.equal(settingNames.filter((name) => settingsByName[name].inert));
  });

  it('has a row for every per-group setting', () => {
    const lines = renderSettingsDocs().split('\n');
    for (const { name } of streamsGroupConfigs) {
      const line = lines.find((candidate) => candidate.startsWith(`| \`${name}\` |`));
      // The "Valid values" column must not be empty.
      expect(line, name).to.match(/ \| \w[^|]+ \|$/);
    }
  });

  it('has a row for every setting that has an effect', () => {
    const lines = renderSettingsDocs().split('\n');
    for (const name of settingNames) {
      expect(
        lines.filter((line) => line.startsWith(`| \`${name}\` |`)),
        name,
      ).to.have.length(settingsByName[name].inert ? 0 : 1);
    }
  });
});
