/** The protobuf field numbers of the Mesos operator API messages, in the notation of definitions.ts. */
export const operatorDefinitions = `
Flag: 1 name!, 2 value
Metric: 1 name!, 2 value double
VersionInfo: 1 version!, 2 build_date, 3 build_time double, 4 build_user
FileInfo: 1 path!, 2 nlink int32, 3 size uint64, 5 mode uint32, 6 uid, 7 gid
Role: 1 name!, 2 weight! double, 3 frameworks FrameworkID[], 4 resources Resource[]
WeightInfo: 1 weight! double, 2 role
Task: 1 name!, 2 task_id! TaskID, 3 framework_id! FrameworkID, 4 executor_id ExecutorID, 5 agent_id! AgentID, 6 state! TaskState,
  7 resources Resource[], 8 statuses TaskStatus[], 9 status_update_state TaskState, 10 status_update_uuid bytes, 11 labels Labels,
  12 discovery DiscoveryInfo
AgentCapability = 0 UNKNOWN, 1 MULTI_ROLE, 2 HIERARCHICAL_ROLE
AgentInfo.Capability: 1 type AgentCapability
QuotaInfo: 1 role, 3 guarantee Resource[]
QuotaConfig: 1 role!, 2 guarantees Value.Scalar{}, 3 limits Value.Scalar{}
QuotaStatus: 1 infos QuotaInfo[], 2 configs QuotaConfig[]

MachineID: 1 hostname, 2 ip
InverseOfferAnswer = 1 UNKNOWN, 2 ACCEPT, 3 DECLINE
InverseOfferStatus: 1 status! InverseOfferAnswer, 2 framework_id! FrameworkID, 3 timestamp! TimeInfo
maintenance.Window: 1 machine_ids MachineID[], 2 unavailability! Unavailability
maintenance.Schedule: 1 windows maintenance.Window[]
maintenance.Draining: 1 id! MachineID, 2 statuses InverseOfferStatus[]
maintenance.Status: 1 draining_machines maintenance.Draining[], 2 down_machines MachineID[]

master.Call.Type = 0 UNKNOWN, 1 GET_HEALTH, 2 GET_FLAGS, 3 GET_VERSION, 4 GET_METRICS, 5 GET_LOGGING_LEVEL, 6 SET_LOGGING_LEVEL, 7 LIST_FILES,
  8 READ_FILE, 9 GET_STATE, 10 GET_AGENTS, 11 GET_FRAMEWORKS, 12 GET_EXECUTORS, 13 GET_TASKS, 14 GET_ROLES, 15 GET_WEIGHTS, 16 UPDATE_WEIGHTS,
  17 GET_MASTER, 18 SUBSCRIBE, 19 RESERVE_RESOURCES, 20 UNRESERVE_RESOURCES, 21 CREATE_VOLUMES, 22 DESTROY_VOLUMES, 23 GET_MAINTENANCE_STATUS,
  24 GET_MAINTENANCE_SCHEDULE, 25 UPDATE_MAINTENANCE_SCHEDULE, 26 START_MAINTENANCE, 27 STOP_MAINTENANCE, 28 GET_QUOTA, 29 SET_QUOTA,
  30 REMOVE_QUOTA, 31 TEARDOWN, 32 MARK_AGENT_GONE, 33 GET_OPERATIONS, 34 GROW_VOLUME, 35 SHRINK_VOLUME, 36 UPDATE_QUOTA, 37 DRAIN_AGENT,
  38 DEACTIVATE_AGENT, 39 REACTIVATE_AGENT
master.Call.ListFiles: 1 path!
master.Call.ReadFile: 1 path!, 2 offset! uint64, 3 length uint64
master.Call.Resources: 1 agent_id! AgentID, 2 resources Resource[]
master.Call.Volumes: 1 agent_id! AgentID, 2 volumes Resource[]
master.Call.Machines: 1 machines MachineID[]
master.Call.Teardown: 1 framework_id! FrameworkID
master.OfAgent: 1 agent_id! AgentID
master.OfSchedule: 1 schedule! maintenance.Schedule
master.Call: 1 type master.Call.Type, 4 list_files master.Call.ListFiles, 5 read_file master.Call.ReadFile,
  7 reserve_resources master.Call.Resources, 8 unreserve_resources master.Call.Resources, 9 create_volumes master.Call.Volumes,
  10 destroy_volumes master.Call.Volumes, 11 update_maintenance_schedule master.OfSchedule, 12 start_maintenance master.Call.Machines,
  13 stop_maintenance master.Call.Machines, 16 teardown master.Call.Teardown, 21 drain_agent master.OfAgent,
  22 deactivate_agent master.OfAgent, 23 reactivate_agent master.OfAgent

master.Agent: 1 agent_info! AgentInfo, 2 active! bool, 3 version!, 4 pid, 5 registered_time TimeInfo, 7 total_resources Resource[],
  8 allocated_resources Resource[], 9 offered_resources Resource[], 10 capabilities AgentInfo.Capability[], 12 deactivated bool
master.Framework: 1 framework_info! FrameworkInfo, 2 active! bool, 3 connected! bool, 4 registered_time TimeInfo,
  5 reregistered_time TimeInfo, 6 unregistered_time TimeInfo, 7 offers Offer[], 9 allocated_resources Resource[],
  10 offered_resources Resource[], 11 recovered! bool
master.Executor: 1 executor_info! ExecutorInfo, 2 agent_id! AgentID
master.Health: 1 healthy! bool
master.Flags: 1 flags Flag[]
master.Version: 1 version_info! VersionInfo
master.Metrics: 1 metrics Metric[]
master.LoggingLevel: 1 level! uint32
master.Files: 1 file_infos FileInfo[]
master.File: 1 size! uint64, 2 data! bytes
master.Agents: 1 agents master.Agent[]
master.Frameworks: 1 frameworks master.Framework[]
master.Executors: 1 executors master.Executor[]
master.Tasks: 2 tasks Task[], 3 completed_tasks Task[]
master.State: 1 get_tasks master.Tasks, 2 get_executors master.Executors, 3 get_frameworks master.Frameworks, 4 get_agents master.Agents
master.Roles: 1 roles Role[]
master.Weights: 1 weight_infos WeightInfo[]
master.Master: 1 master_info MasterInfo, 2 start_time double, 3 elected_time double
master.MaintenanceStatus: 1 status! maintenance.Status
master.Quota: 1 status! QuotaStatus
master.Response.Type = 0 UNKNOWN, 1 GET_HEALTH, 2 GET_FLAGS, 3 GET_VERSION, 4 GET_METRICS, 5 GET_LOGGING_LEVEL, 6 LIST_FILES, 7 READ_FILE,
  8 GET_STATE, 9 GET_AGENTS, 10 GET_FRAMEWORKS, 11 GET_EXECUTORS, 12 GET_TASKS, 13 GET_ROLES, 14 GET_WEIGHTS, 15 GET_MASTER,
  16 GET_MAINTENANCE_STATUS, 17 GET_MAINTENANCE_SCHEDULE, 18 GET_QUOTA
master.Response: 1 type master.Response.Type, 2 get_health master.Health, 3 get_flags master.Flags, 4 get_version master.Version,
  5 get_metrics master.Metrics, 6 get_logging_level master.LoggingLevel, 7 list_files master.Files, 8 read_file master.File,
  9 get_state master.State, 10 get_agents master.Agents, 11 get_frameworks master.Frameworks, 12 get_executors master.Executors,
  13 get_tasks master.Tasks, 14 get_roles master.Roles, 15 get_weights master.Weights, 16 get_master master.Master,
  17 get_maintenance_status master.MaintenanceStatus, 18 get_maintenance_schedule master.OfSchedule, 19 get_quota master.Quota

master.Event.Type = 0 UNKNOWN, 1 SUBSCRIBED, 2 TASK_ADDED, 3 TASK_UPDATED, 4 AGENT_ADDED, 5 AGENT_REMOVED, 6 FRAMEWORK_ADDED,
  7 FRAMEWORK_UPDATED, 8 FRAMEWORK_REMOVED, 9 HEARTBEAT
master.Event.Subscribed: 1 get_state master.State, 2 heartbeat_interval_seconds double
master.Event.TaskAdded: 1 task! Task
master.Event.TaskUpdated: 1 framework_id! FrameworkID, 2 status! TaskStatus, 3 state! TaskState
master.Event.AgentAdded: 1 agent! master.Agent
master.Event.Framework: 1 framework! master.Framework
master.Event.FrameworkRemoved: 1 framework_info! FrameworkInfo
master.Event: 1 type master.Event.Type, 2 subscribed master.Event.Subscribed, 3 task_added master.Event.TaskAdded,
  4 task_updated master.Event.TaskUpdated, 5 agent_added master.Event.AgentAdded, 6 agent_removed master.OfAgent,
  7 framework_added master.Event.Framework, 8 framework_updated master.Event.Framework, 9 framework_removed master.Event.FrameworkRemoved
`;
