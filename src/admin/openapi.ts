import { VERSION } from '../lib/version.ts';
import { type ErrorResponse, HTTP_ERROR_CODES } from './http-error.ts';
import { objectOf, STRING } from './json-schema.ts';
import type { Route } from './route.ts';

/** No field is required, because a drain in progress has status 503 without an error. */
const ERROR = objectOf<Partial<ErrorResponse>>(
  {},
  {
    error: { ...STRING, description: 'A message for people, whose wording can change' },
    code: {
      ...STRING,
      description: 'A stable name for the cause. Later releases can add names.',
      examples: HTTP_ERROR_CODES,
    },
  },
);
const ERROR_CONTENT = { 'application/json': { schema: { $ref: '#/components/schemas/Error' } } };

/** Builds the OpenAPI description from the table that also registers the routes. */
export function describeApi(routes: readonly Route[], hasToken = false): object {
  const paths: Record<string, object> = {};
  for (const route of routes) {
    const segments = route.path.map((segment) => {
      const name = parameterName(segment);
      return name === undefined ? segment : `{${name}}`;
    });
    const path = `/${segments.join('/')}`;
    const operation = describeOperation(route, hasToken && !route.isPublic);
    paths[path] = { ...paths[path], [route.body ? 'post' : 'get']: operation };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Headgate admin API',
      version: VERSION,
      description:
        'GET operations change no state and also accept HEAD. POST operations under /groups change a group.',
    },
    paths,
    components: {
      securitySchemes: {
        adminToken: { type: 'http', scheme: 'bearer', description: 'The admin.token setting' },
        readToken: { type: 'http', scheme: 'bearer', description: 'The admin.read.token setting' },
        groupToken: { type: 'http', scheme: 'bearer', description: 'From "headgate groups token"' },
      },
      schemas: { Error: ERROR },
    },
  };
}

function parameterName(segment: string): string | undefined {
  return segment.startsWith(':') ? segment.slice(1) : undefined;
}

function needsShards(scope: Route['scope']): boolean {
  return scope.kind === 'groupOwner' || (scope.kind === 'allShards' && !scope.allowsPartial);
}

function describeOperation(route: Route, needsToken: boolean): object {
  const {
    path,
    description,
    scope,
    query = {},
    errors = {},
    produces = ['application/json'],
    body,
    response,
  } = route;
  const failures = Object.entries({
    ...(needsShards(scope) && { 503: 'A shard is not loaded, or its owner cannot be reached' }),
    ...errors,
    ...(needsToken && { 401: 'The token is missing or incorrect' }),
    ...(needsToken && !route.acceptsReadToken && { 403: 'The token is read-only' }),
    default: 'The request is invalid, failed or timed out',
  });
  const content = produces.map((type) => [
    type,
    type === 'application/json' ? { schema: response } : {},
  ]);
  return {
    summary: description,
    ...(needsToken && {
      security: [
        { adminToken: [] },
        ...(route.acceptsReadToken ? [{ readToken: [] }] : []),
        ...(route.acceptsGroupToken ? [{ groupToken: [] }] : []),
      ],
    }),
    parameters: [
      ...path
        .flatMap((segment) => parameterName(segment) ?? [])
        .map((name) => ({ name, in: 'path', required: true, schema: { type: 'string' } })),
      ...Object.entries(query).map(([name, parameter]) => ({
        name,
        in: 'query',
        description: parameter.description,
        required: parameter.isRequired ?? false,
        schema: parameter.schema,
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
      200: { description, content: Object.fromEntries(content) },
      ...Object.fromEntries(
        failures.map(([status, text]) => [status, { description: text, content: ERROR_CONTENT }]),
      ),
    },
  };
}
