import { type Chart, charts } from '../../machines/charts/index.ts';
import { readChartModel } from '../charts/chart-model.ts';
import { requestSlicer } from '../lib/time-slicer.ts';
import { type AdminDependencies, handoverView, shardFor } from './dependencies.ts';
import { HttpError } from './http-error.ts';
import { text } from './parameters.ts';
import { renderThread } from './render-thread.ts';
import {
  defineRoute,
  type HttpResponse,
  json,
  type Route,
  type RouteRequest,
  requireGroup,
} from './route.ts';
import { GROUP_OWNER } from './scope.ts';
import { chartMarks } from './views.ts';

const CHART_QUERY = { group: text('The group whose current states are highlighted') };

export const chartRoutes: readonly Route[] = [
  defineRoute({
    path: ['charts', ':file'],
    description: `state machine diagram: {${charts.map(({ name }) => name).join(',')}}.{svg,json}`,
    acceptsReadToken: true,
    query: CHART_QUERY,
    scope: GROUP_OWNER,
    produces: ['image/svg+xml', 'application/json'],
    errors: { 404: 'The chart or group does not exist' },
    handle: handleChart,
  }),
];

async function handleChart(
  { path, query: { group }, signal }: RouteRequest<typeof CHART_QUERY>,
  dependencies: AdminDependencies,
): Promise<HttpResponse> {
  const [, name, format] = /^(\w+)\.(svg|json)$/.exec(path[1] ?? '') ?? [];
  const chart = charts.find((candidate) => candidate.name === name);
  if (chart === undefined) {
    const names = charts.map((candidate) => candidate.name).join(', ');
    throw new HttpError(
      404,
      `Unknown chart "${path[1]}": expected one of ${names}, followed by .svg or .json`,
    );
  }
  const model = readChartModel(
    chart,
    group === undefined
      ? {}
      : await requestSlicer.run(liveMarks(chart, group, dependencies), signal),
  );
  return format === 'json'
    ? json(model)
    : {
        status: 200,
        contentType: 'image/svg+xml',
        body: await renderThread.run('chartSvg', model, signal),
      };
}

function liveMarks(chart: Chart, groupId: string, dependencies: AdminDependencies) {
  const view = handoverView(requireGroup(groupId, dependencies), dependencies);
  return chartMarks(chart.name, view, shardFor(groupId, dependencies.shards));
}
