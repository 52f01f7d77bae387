import { expect } from 'chai';
import { noLeader } from '../../src/lag/ports.ts';
import { alertsOfDay, scrapeDay } from '../lag/days/alerts-of-day.ts';
import { Application, batches, type Load } from '../lag/days/application.ts';
import { MonitoredCluster } from '../lag/days/monitored-cluster.ts';
import { extendedSuite } from '../support/extended.ts';

type Row = Load & {
  readonly title: string;
  readonly eachMinute?: (app: Application, minute: number, cluster: MonitoredCluster) => unknown;
};

const HOUR = 3_600;
/** Traffic rises until noon, so even the usual lag between two commits keeps growing. */
const daily = (second: number) => 100 - 50 * Math.cos((Math.PI * second) / (12 * HOUR));
const HEALTHY: Load = { input: daily, capacity: 400 };
const SLOW = { alert: 'HeadgateApplicationFallingBehind', withinMinutes: 90 };
const RESTORING = { alert: 'HeadgateApplicationRestoring', fromMinute: 60, withinMinutes: 5 };

/** After an hour, instances with empty disks replace both instances without a drain. */
const restoration = (minutes: number) => async (app: Application, minute: number) => {
  if (minute !== 60) return;
  await app.stop([1, 2]);
  app.restorationSeconds = 60 * minutes;
  app.start(3, 4);
};

/** The time counts from `fromMinute`, or else from when the application is ten minutes behind. */
const MUST_ALERT: readonly (Row & typeof SLOW & { readonly fromMinute?: number })[] = [
  { title: 'even input at 80% capacity', input: () => 10, capacity: 8, ...SLOW },
  { title: 'even input at 97% capacity', input: () => 100, capacity: 97, ...SLOW },
  {
    title: 'waves at 70% capacity',
    input: (second) => 10 + 5 * Math.sin((2 * Math.PI * second) / 300),
    capacity: 7,
    ...SLOW,
  },
  { title: 'batches every 5 minutes at 50% capacity', input: batches(5), capacity: 5, ...SLOW },
  { title: 'batches every 15 minutes at 90% capacity', input: batches(15), capacity: 9, ...SLOW },
  {
    title: 'hourly batches at 90% capacity',
    input: batches(60),
    capacity: 9,
    ...SLOW,
    withinMinutes: 8 * 60,
  },
  {
    title: 'one hot partition with batches',
    input: (second, partition) => (partition === 0 ? batches(2)(second) : 3),
    capacity: 7,
    ...SLOW,
  },
  { title: 'a restoration of ten minutes', ...HEALTHY, eachMinute: restoration(10), ...RESTORING },
  { title: 'a restoration of 90 minutes', ...HEALTHY, eachMinute: restoration(90), ...RESTORING },
  {
    title: 'a restoration that new instances begin again every three minutes',
    ...HEALTHY,
    async eachMinute(app, minute) {
      if (minute < 60 || minute > 90 || minute % 3 !== 0) return;
      const first = 1 + (2 * (minute - 60)) / 3;
      app.restorationSeconds = minute < 90 ? 600 : 0;
      await app.stop([first, first + 1]);
      app.start(first + 2, first + 3);
    },
    ...RESTORING,
    withinMinutes: 10,
  },
  {
    title: 'a restoration that is stuck for a quarter of an hour',
    ...HEALTHY,
    async eachMinute(app, minute) {
      app.isRestorationStuck = minute < 75;
      await restoration(1)(app, minute);
    },
    ...RESTORING,
    alert: 'HeadgateApplicationBlocked',
  },
  {
    title: 'a partition without a leader',
    ...HEALTHY,
    eachMinute(app, minute) {
      if (minute === 60) app.partition().failure = noLeader('in');
    },
    alert: 'HeadgateLagUnknown',
    fromMinute: 60,
    withinMinutes: 17,
  },
  {
    title: 'an offset beyond the end of a stopped application',
    input: (second) => (second < 600 ? 1 : 0),
    capacity: 10,
    async eachMinute(app, minute) {
      if (minute === 59) await app.stop([1, 2]);
      if (minute === 60) app.partition().committed = 1_000;
    },
    alert: 'HeadgateApplicationAtRisk',
    fromMinute: 60,
    withinMinutes: 1,
  },
];

const MUST_STAY_QUIET: readonly Row[] = [
  ...[true, false].flatMap((leaves, index): Row[] => [
    {
      title: `half an hour of deployments ${leaves ? 'with' : 'without'} a leave`,
      ...HEALTHY,
      // Every six minutes, each instance is down for a minute.
      async eachMinute(app, minute) {
        const at = minute - 600 - 120 * index;
        if (at < 0 || at >= 30) return;
        const instance = at % 6 < 3 ? 1 : 2;
        if (at % 3 === 0) await app.stop([instance], { leaves });
        if (at % 3 === 1) app.start(instance);
      },
    },
    {
      title: `a full stop of two minutes ${leaves ? 'with' : 'without'} a leave`,
      ...HEALTHY,
      async eachMinute(app, minute) {
        if (minute === 900) await app.stop([1, 2], { leaves });
        if (minute === 902) app.start(1, 2);
      },
    },
  ]),
  { title: 'a restoration of one minute', ...HEALTHY, eachMinute: restoration(1) },
  {
    title: 'a restoration of ten minutes without input',
    input: (second) => (second < 600 ? 1 : 0),
    capacity: 10,
    eachMinute: restoration(10),
  },
  {
    title: 'a drained rollout with warm-ups of ten minutes',
    ...HEALTHY,
    async eachMinute(app, minute) {
      app.restorationSeconds = 600;
      const at = minute - 300;
      if (at === 0) app.start(3, 4);
      for (const instance of [1, 2]) {
        if (at === 1) await app.drain(instance);
        if (at === 9 || at === 12) expect(app.hasActiveTasks(instance)).to.equal(at === 9);
        if (at === 12) await app.stop([instance]);
      }
    },
  },
  {
    title: 'a nightly batch that arrives within three minutes and takes two hours',
    input: (second) => daily(second) + (second >= 5 * HOUR && second < 5 * HOUR + 180 ? 12_000 : 0),
    capacity: 400,
  },
  {
    title: 'hourly batches that take 50 minutes',
    input: (second) => daily(second) + 20 * batches(60)(second),
    capacity: 400,
  },
  {
    title: 'a replay of six hours of input',
    input: daily,
    capacity: 200,
    async eachMinute(app, minute) {
      if (minute === 360) await app.stop([1, 2]);
      if (minute !== 361) return;
      for (const partition of app.partitions) partition.committed = 0;
      app.start(1, 2);
    },
  },
  {
    title: 'a replaced output topic',
    ...HEALTHY,
    async eachMinute(app, minute, cluster) {
      if (minute === 1_000) {
        app.version = { output: 'out.v2' };
        app.start(3, 4);
      }
      if (minute === 1_002) await app.stop([1, 2]);
      if (minute === 1_005) cluster.harness.topics.set(`${app.groupId}-out`, 0);
    },
  },
];

/** Runs each row as a group of one Headgate. Resolves while the rules are still being evaluated. */
async function playDay(rows: readonly Row[], hours: number) {
  const cluster = await new MonitoredCluster().start();
  const apps = rows.map((row, index) => new Application(cluster, `g${index}`, row));
  const series = await scrapeDay(cluster, 60 * hours, async (minute) => {
    for (const [index, app] of apps.entries())
      await rows[index]?.eachMinute?.(app, minute, cluster);
  });
  const alerts = alertsOfDay(60 * hours, series);
  const alertsOf = async (groupId: string | undefined) =>
    (await alerts).filter(({ group }) => group === groupId);
  return { cluster, apps, alertsOf };
}

extendedSuite('the shipped alert rules', function () {
  this.timeout(180_000);
  let ordinary: Awaited<ReturnType<typeof playDay>>;
  let faulty: typeof ordinary;

  before(async () => {
    ordinary = await playDay(MUST_STAY_QUIET, 24);
    // Every deadline of this table has passed after ten hours.
    faulty = await playDay(MUST_ALERT, 10);
  });

  for (const [index, { title, alert, fromMinute, withinMinutes }] of MUST_ALERT.entries()) {
    it(`fire for ${title}`, async () => {
      const alerts = await faulty.alertsOf(`g${index}`);
      expect(alerts.map(({ name }) => name)).to.deep.equal([alert]);
      const behindAtMinute = (faulty.apps[index]?.behindAtSecond ?? Number.NaN) / 60;
      const latest = (fromMinute ?? behindAtMinute) + withinMinutes;
      expect(alerts[0]?.minute).to.be.within(fromMinute ?? 0, latest);
    });
  }

  for (const [index, { title }] of MUST_STAY_QUIET.entries()) {
    it(`stay quiet for ${title}`, async () => {
      expect(await ordinary.alertsOf(`g${index}`)).to.deep.equal([]);
      expect(ordinary.cluster.overview(`g${index}`).verdict).to.equal('Healthy');
    });
  }

  it('fire no alert without a group, such as that for members that time out', async () => {
    for (const day of [ordinary, faulty]) expect(await day.alertsOf(undefined)).to.deep.equal([]);
  });
});
