import { VERSION } from '../lib/version.ts';
import type { Route } from './route.ts';

const ERROR_CONTENT = { 'application/json': { schema: { $ref: '#/components/schemas/Error' } } };

/** Builds the OpenAPI description from the table that also registers the routes. */
export function describeApi(routes: readonly Route[]): object {
  const paths: Record<string, object> = {};
  for (const route of routes) {
    const segments = route.path.map((segment) => {
      const name = parameterName(segment);
      return name === undefined ? segment : `{${name}}`;
    });
    const path = `/${segments.join('/')}`;
    paths[path] = { ...paths[path], [route.body ? 'post' : 'get']: describeOperation(route) };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Headgate admin API',
      version: VERSION,
      description: 'No operation changes state. Every GET operation also answers HEAD.',
    },
    paths,
    components: {
      schemas: { Error: { type: 'object', properties: { error: { type: 'string' } } } },
    },
  };
}

function parameterName(segment: string): string | undefined {
  if (segment === '**') return 'path';
  return segment.startsWith(':') ? segment.slice(1) : undefined;
}

function describeOperation(route: Route): object {
  const {
    path,
    description,
    query = {},
    errors = {},
    produces = ['application/json'],
    body,
  } = route;
  const schema = { type: 'string' };
  const failures = Object.entries({
    ...errors,
    default: 'The request is invalid, failed or timed out',
  });
  return {
    summary: description,
    parameters: [
      ...path
        .flatMap((segment) => parameterName(segment) ?? [])
        .map((name) => ({ name, in: 'path', required: true, schema })),
      ...Object.entries(query).map(([name, text]) => ({
        name,
        in: 'query',
        description: text,
        schema,
      })),
    ],
    ...(body && {
      requestBody: {
        required: true,
        description: `At most ${body.maxBytes} bytes`,
        content: { 'application/json': { schema: body.schema } },
      },
    }),
    responses: {
      200: { description, content: Object.fromEntries(produces.map((type) => [type, {}])) },
      ...Object.fromEntries(
        failures.map(([status, text]) => [status, { description: text, content: ERROR_CONTENT }]),
      ),
    },
  };
}
