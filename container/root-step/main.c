// The image's only setuid program. See "The image's privileged step" in SECURITY.md.
//   root-step run USER PROGRAM...   runs the program with no_new_privs, as a user that `claim` has chosen
//   root-step ACTION ENTRY...       runs root-step.sh as root, without the caller's environment
#define _GNU_SOURCE
#include <linux/capability.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#define HERE "/usr/libexec/odradek"
enum { IMAGE_USER = 1000, REFUSED = 77 };

// The caller, such as an init or a script, cannot signal another user's program. So this process stays as a relay, with
// the caller's real id and the user's effective id. Neither process keeps a right of root.
static int run(uid_t caller, uid_t user, char **command) {
  if (setresuid(caller, user, user) != 0) return REFUSED;
  int relayed[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
  sigset_t awaited, before;
  sigemptyset(&awaited);
  for (size_t i = 0; i < sizeof relayed / sizeof *relayed; i++) sigaddset(&awaited, relayed[i]);
  sigaddset(&awaited, SIGCHLD);
  signal(SIGCHLD, SIG_DFL);
  sigprocmask(SIG_BLOCK, &awaited, &before);

  pid_t child = fork();
  if (child < 0) return REFUSED;
  if (child == 0) {
    if (setresuid(user, user, user) != 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) != 0) return REFUSED;
    sigprocmask(SIG_SETMASK, &before, NULL);
    execv(command[0], command);
    return REFUSED;
  }

  int status;
  while (waitpid(child, &status, WNOHANG) != child) {
    siginfo_t sent;
    if (sigwaitinfo(&awaited, &sent) < 0 || sent.si_signo == SIGCHLD) continue;
    // A terminal sends Ctrl-C to both processes.
    if (sent.si_signo == SIGINT && sent.si_code == SI_KERNEL) continue;
    kill(child, sent.si_signo);
  }
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int main(int count, char **words) {
  uid_t caller = getuid();
  if (count < 2 || (caller != 0 && caller != IMAGE_USER) || prctl(PR_CAPBSET_READ, CAP_SETUID) != 1) return REFUSED;
  if (setresuid(0, 0, 0) != 0 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) return REFUSED;

  // The record lasts as long as what the servers write to the image's files. /dev is new at each start.
  struct statvfs image;
  if (statvfs(HERE, &image) != 0) return REFUSED;
  char *record = image.f_flag & ST_RDONLY ? "/dev/odradek-record" : HERE "/record";

  if (count > 3 && strcmp(words[1], "run") == 0) {
    uid_t user = strtoul(words[2], NULL, 10);
    char chosen[64];
    snprintf(chosen, sizeof chosen, "%s/user-%u", record, user);
    if (caller == 0 || user == 0 || access(chosen, F_OK) != 0) return REFUSED;
    return run(caller, user, words + 3);
  }

  // With -p, bash reads no start-up file, even if its input is a socket.
  char *first[] = {"/usr/bin/bash", "-p", HERE "/root-step.sh", record, caller == 0 ? "root" : "user"};
  char *environment[] = {"PATH=/usr/sbin:/usr/bin", NULL};
  char **command = calloc(1, sizeof first + count * sizeof *words);
  if (command == NULL || chdir("/") != 0) return REFUSED;
  memcpy(mempcpy(command, first, sizeof first), words + 1, count * sizeof *words);
  umask(022);
  execve(command[0], command, environment);
  return REFUSED;
}
