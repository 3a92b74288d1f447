import "./styles/index.css";
import { QueryClientProvider } from "@tanstack/react-query";
import { createRoot } from "react-dom/client";
import { Router } from "wouter";
import { isBelow } from "../base-path.ts";
import { clusterPages } from "./pages/cluster/index.tsx";
import { dataPages } from "./pages/data/index.tsx";
import { schemaPages } from "./pages/schemas/index.tsx";
import { securityPages } from "./pages/security/index.tsx";
import { App } from "./shell/app.tsx";
import { BASE_PATH } from "./ui/base-path.ts";
import { navigate } from "./ui/navigation.ts";
import { queryClient } from "./ui/queries.ts";

// The server cannot redirect a visitor who bypasses the proxy: a proxy that removes the prefix sends the same request.
if (!isBelow(BASE_PATH, location.pathname)) navigate(location.pathname + location.search, { replace: true });

createRoot(document.querySelector("#root") as HTMLElement).render(
  <QueryClientProvider client={queryClient}>
    <Router base={BASE_PATH}>
      <App pages={[...clusterPages, ...dataPages, ...schemaPages, ...securityPages]} />
    </Router>
  </QueryClientProvider>,
);
