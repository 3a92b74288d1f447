import { useMutation } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { signIn } from "../ui/client.ts";
import { ApiError, Button, ErrorText, Field, Input, Notice } from "../ui/index.ts";
import { queryClient } from "../ui/queries.ts";
import { Brand } from "./brand.tsx";
import { useText } from "./texts.ts";

export function SignIn(): ReactNode {
  const t = useText();
  const [token, setToken] = useState("");
  const attempt = useMutation({ mutationFn: signIn, onSuccess: () => queryClient.invalidateQueries() });
  const { error } = attempt;
  const isWrong = error instanceof ApiError && error.code === "ERR_TOKEN";
  return (
    <main className="alone">
      <form
        noValidate
        className="card sign-in"
        onSubmit={(event) => {
          event.preventDefault();
          attempt.mutate(token);
        }}
      >
        <h1>
          <Brand />
        </h1>
        <Field label={t.token} hint={t.tokenHint} error={isWrong ? t.wrongToken : undefined}>
          <Input type="password" autoFocus required value={token} onChange={(event) => setToken(event.target.value)} />
        </Field>
        {error !== null && !isWrong && (
          <Notice tone="bad">
            <ErrorText error={error} />
          </Notice>
        )}
        <Button type="submit" variant="primary" busy={attempt.isPending}>
          {t.signIn}
        </Button>
      </form>
    </main>
  );
}
