import { z } from "zod";
import { surveyConnections } from "../../../admin/user-connections.ts";
import { createUser, deleteUser, setPassword, superUsers } from "../../../admin/users.ts";
import { describeScramUsers } from "../../../kafka/client/admin/scram-users.ts";
import { must } from "../../../lib/assert.ts";
import { NO_INPUT, route, type Routes } from "../../server/route.ts";

const user = z.string().min(1).max(1024);
const credentials = z.object({ user, password: z.string().min(1).max(1024) });

/** The browser generates passwords, so that no response holds one. */
export const userRoutes = {
  "GET /users": route({
    summary: "The SCRAM users and their mechanisms.",
    changes: false,
    input: NO_INPUT,
    handle: async (_input, { admin }) => ({ users: await describeScramUsers(admin.client) }),
  }),
  "GET /super-users": route({
    summary: "The users in the controller's `super.users`. Null if it does not tell, as Apache's brokers do not.",
    changes: false,
    input: NO_INPUT,
    handle: async (_input, { admin }) => ({ users: (await superUsers(admin)) ?? null }),
  }),
  "GET /users/connections": route({
    summary: "Who is connected as a SCRAM user, and whether the console itself logs in as that user.",
    changes: false,
    input: z.object({ user }),
    handle: async (input, { admin }) => {
      await admin.client.metadata([]);
      return must((await surveyConnections(admin.client, [input.user]))[0], "the user's connections");
    },
  }),
  "POST /users": route({
    summary: "Creates a user for both SCRAM mechanisms.",
    changes: true,
    input: credentials,
    handle: (input, { admin }) => createUser(admin.client, input.user, input),
  }),
  "PUT /users/password": route({
    summary: "Replaces a user's password.",
    changes: true,
    input: credentials,
    handle: (input, { admin }) => setPassword(admin.client, input.user, input),
  }),
  "DELETE /users": route({
    summary: "Deletes a user's credentials. Its ACLs and quotas stay.",
    changes: true,
    input: z.object({ user }),
    handle: (input, { admin }) => deleteUser(admin.client, input.user),
  }),
} satisfies Routes;
