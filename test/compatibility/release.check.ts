import { EXTENDED_PROBES, PROBES } from './probes.ts';
import { SECOND_RELEASE, testProbe } from './snapshot.ts';
import { probeBackup, STORED_DATA_PROBES } from './stored-data.ts';

describe('compatibility with the releases', () => {
  for (const [name, probe] of Object.entries(PROBES)) {
    const later = EXTENDED_PROBES.includes(name) ? [`${SECOND_RELEASE}/${name}`] : [];
    testProbe(probe, [name, ...later]);
  }
  for (const [name, probe] of Object.entries(STORED_DATA_PROBES))
    testProbe(probe, [`${SECOND_RELEASE}/${name}`]);

  describe('a restored backup', () => {
    testProbe(probeBackup, [`${SECOND_RELEASE}/standalone-level`]);
  });
});
