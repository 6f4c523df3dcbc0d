/**
 * The protobuf field numbers of the Mesos v1 messages, in a compact notation that wire.ts parses:
 *
 *   Message: number name type, …    the default type is string; `!` is required, `[]` repeated, `{}` a map with string keys
 *   Enum = number VALUE, …          an enum and its values
 *
 * An indented line continues the previous line. Fields that are not listed are skipped when decoding.
 */
export const definitions = `
FrameworkID: 1 value!
OfferID: 1 value!
AgentID: 1 value!
TaskID: 1 value!
ExecutorID: 1 value!
OperationID: 1 value!
ContainerID: 1 value!, 2 parent ContainerID
TimeInfo: 1 nanoseconds! int64
DurationInfo: 1 nanoseconds! int64
Address: 1 hostname, 2 ip, 3 port! int32
URL: 1 scheme!, 2 address! Address, 3 path, 4 query Parameter[], 5 fragment
Unavailability: 1 start! TimeInfo, 2 duration DurationInfo
Label: 1 key!, 2 value
Labels: 1 labels Label[]
Parameter: 1 key!, 2 value!
Parameters: 1 parameter Parameter[]

FrameworkCapability = 0 UNKNOWN, 1 REVOCABLE_RESOURCES, 2 TASK_KILLING_STATE, 3 GPU_RESOURCES, 4 SHARED_RESOURCES, 5 PARTITION_AWARE,
  6 MULTI_ROLE, 7 RESERVATION_REFINEMENT, 8 REGION_AWARE
FrameworkInfo.Capability: 1 type FrameworkCapability
FrameworkInfo: 1 user!, 2 name!, 3 id FrameworkID, 4 failover_timeout double, 5 checkpoint bool, 6 role, 7 hostname, 8 principal,
  9 webui_url, 10 capabilities FrameworkInfo.Capability[], 11 labels Labels, 12 roles string[]
FaultDomain.Part: 1 name!
FaultDomain: 1 region! FaultDomain.Part, 2 zone! FaultDomain.Part
DomainInfo: 1 fault_domain FaultDomain
MasterInfo: 1 id!, 2 ip! uint32, 3 port! uint32, 4 pid, 5 hostname, 6 version, 7 address Address, 8 domain DomainInfo
AgentInfo: 1 hostname!, 3 resources Resource[], 5 attributes Attribute[], 6 id AgentID, 8 port int32, 10 domain DomainInfo

ValueType = 0 SCALAR, 1 RANGES, 2 SET, 3 TEXT
Value.Scalar: 1 value! double
Value.Range: 1 begin! uint64, 2 end! uint64
Value.Ranges: 1 range Value.Range[]
Value.Set: 1 item string[]
Value.Text: 1 value!
Attribute: 1 name!, 2 type! ValueType, 3 scalar Value.Scalar, 4 ranges Value.Ranges, 5 text Value.Text, 6 set Value.Set
ReservationType = 0 UNKNOWN, 1 STATIC, 2 DYNAMIC
Resource.ReservationInfo: 1 principal, 2 labels Labels, 3 role, 4 type ReservationType
Resource.AllocationInfo: 1 role
Resource.Empty:
DiskSourceType = 0 UNKNOWN, 1 PATH, 2 MOUNT, 3 BLOCK, 4 RAW
DiskSource.Root: 1 root
DiskSource: 1 type! DiskSourceType, 2 path DiskSource.Root, 3 mount DiskSource.Root, 4 id, 5 metadata Labels, 6 profile
Resource.Persistence: 1 id!, 2 principal
Resource.DiskInfo: 1 persistence Resource.Persistence, 2 volume Volume, 3 source DiskSource
Resource: 1 name!, 2 type! ValueType, 3 scalar Value.Scalar, 4 ranges Value.Ranges, 5 set Value.Set, 6 role, 7 disk Resource.DiskInfo,
  8 reservation Resource.ReservationInfo, 9 revocable Resource.Empty, 10 shared Resource.Empty, 11 allocation_info Resource.AllocationInfo,
  13 reservations Resource.ReservationInfo[]
Request: 1 agent_id AgentID, 2 resources Resource[]

SecretType = 0 UNKNOWN, 1 REFERENCE, 2 VALUE
Secret.Reference: 1 name!, 2 key
Secret.Value: 1 data! bytes
Secret: 1 type SecretType, 2 reference Secret.Reference, 3 value Secret.Value
VariableType = 0 UNKNOWN, 1 VALUE, 2 SECRET
Variable: 1 name!, 2 value, 3 type VariableType, 4 secret Secret
Environment: 1 variables Variable[]
CommandInfo.URI: 1 value!, 2 executable bool, 3 extract bool, 4 cache bool, 5 output_file
CommandInfo: 1 uris CommandInfo.URI[], 2 environment Environment, 3 value, 5 user, 6 shell bool, 7 arguments string[]
KillPolicy: 1 grace_period DurationInfo

ImageType = 1 APPC, 2 DOCKER
Image.Appc: 1 name!, 2 id, 3 labels Labels
Image.Docker: 1 name!, 3 config Secret
Image: 1 type! ImageType, 2 appc Image.Appc, 3 docker Image.Docker, 4 cached bool
VolumeMode = 1 RW, 2 RO
VolumeSourceType = 0 UNKNOWN, 1 DOCKER_VOLUME, 2 SANDBOX_PATH, 3 SECRET, 4 HOST_PATH
SandboxPathType = 0 UNKNOWN, 1 SELF, 2 PARENT
Volume.DockerVolume: 1 driver, 2 name!, 3 driver_options Parameters
Volume.HostPath: 1 path!
Volume.SandboxPath: 1 type SandboxPathType, 2 path!
Volume.Source: 1 type VolumeSourceType, 2 docker_volume Volume.DockerVolume, 3 sandbox_path Volume.SandboxPath, 4 secret Secret,
  5 host_path Volume.HostPath
Volume: 1 container_path!, 2 host_path, 3 mode! VolumeMode, 4 image Image, 5 source Volume.Source
IpProtocol = 1 IPv4, 2 IPv6
NetworkInfo.IPAddress: 1 protocol IpProtocol, 2 ip_address
PortMapping: 1 host_port! uint32, 2 container_port! uint32, 3 protocol
NetworkInfo: 3 groups string[], 4 labels Labels, 5 ip_addresses NetworkInfo.IPAddress[], 6 name, 7 port_mappings PortMapping[]
DockerNetwork = 1 HOST, 2 BRIDGE, 3 NONE, 4 USER
DockerInfo: 1 image!, 2 network DockerNetwork, 3 port_mappings PortMapping[], 4 privileged bool, 5 parameters Parameter[],
  6 force_pull_image bool, 7 volume_driver
MesosInfo: 1 image Image
LinuxInfo: 4 share_pid_namespace bool
TTYInfo.WindowSize: 1 rows! uint32, 2 columns! uint32
TTYInfo: 1 window_size TTYInfo.WindowSize
ContainerType = 1 DOCKER, 2 MESOS
ContainerInfo: 1 type! ContainerType, 2 volumes Volume[], 3 docker DockerInfo, 4 hostname, 5 mesos MesosInfo, 7 network_infos NetworkInfo[],
  8 linux_info LinuxInfo, 10 tty_info TTYInfo

CheckType = 0 UNKNOWN, 1 COMMAND, 2 HTTP, 3 TCP
CheckInfo.Command: 1 command! CommandInfo
CheckInfo.Http: 1 port! uint32, 2 path
CheckInfo.Tcp: 1 port! uint32
CheckInfo: 1 type CheckType, 2 command CheckInfo.Command, 3 http CheckInfo.Http, 4 delay_seconds double, 5 interval_seconds double,
  6 timeout_seconds double, 7 tcp CheckInfo.Tcp
HealthCheck.Http: 1 port! uint32, 2 path, 3 scheme, 4 statuses uint32[], 5 protocol IpProtocol
HealthCheck.Tcp: 1 port! uint32, 2 protocol IpProtocol
HealthCheck: 1 http HealthCheck.Http, 2 delay_seconds double, 3 interval_seconds double, 4 timeout_seconds double,
  5 consecutive_failures uint32, 6 grace_period_seconds double, 7 command CommandInfo, 8 type CheckType, 9 tcp HealthCheck.Tcp
Visibility = 0 FRAMEWORK, 1 CLUSTER, 2 EXTERNAL
Port: 1 number! uint32, 2 name, 3 protocol, 4 visibility Visibility, 5 labels Labels
Ports: 1 ports Port[]
DiscoveryInfo: 1 visibility! Visibility, 2 name, 3 environment, 4 location, 5 version, 6 ports Ports, 7 labels Labels

ExecutorType = 0 UNKNOWN, 1 DEFAULT, 2 CUSTOM
ExecutorInfo: 1 executor_id! ExecutorID, 4 data bytes, 5 resources Resource[], 7 command CommandInfo, 8 framework_id FrameworkID, 9 name,
  10 source, 11 container ContainerInfo, 12 discovery DiscoveryInfo, 13 shutdown_grace_period DurationInfo, 14 labels Labels,
  15 type ExecutorType
TaskInfo: 1 name!, 2 task_id! TaskID, 3 agent_id! AgentID, 4 resources Resource[], 5 executor ExecutorInfo, 6 data bytes,
  7 command CommandInfo, 8 health_check HealthCheck, 9 container ContainerInfo, 10 labels Labels, 11 discovery DiscoveryInfo,
  12 kill_policy KillPolicy, 13 check CheckInfo, 14 max_completion_time DurationInfo
TaskGroupInfo: 1 tasks TaskInfo[]

TaskState = 0 TASK_STARTING, 1 TASK_RUNNING, 2 TASK_FINISHED, 3 TASK_FAILED, 4 TASK_KILLED, 5 TASK_LOST, 6 TASK_STAGING, 7 TASK_ERROR,
  8 TASK_KILLING, 9 TASK_DROPPED, 10 TASK_UNREACHABLE, 11 TASK_GONE, 12 TASK_GONE_BY_OPERATOR, 13 TASK_UNKNOWN
StatusSource = 0 SOURCE_MASTER, 1 SOURCE_AGENT, 2 SOURCE_EXECUTOR
StatusReason = 0 REASON_COMMAND_EXECUTOR_FAILED, 1 REASON_EXECUTOR_TERMINATED, 2 REASON_EXECUTOR_UNREGISTERED, 3 REASON_FRAMEWORK_REMOVED,
  4 REASON_GC_ERROR, 5 REASON_INVALID_FRAMEWORKID, 6 REASON_INVALID_OFFERS, 7 REASON_MASTER_DISCONNECTED,
  8 REASON_CONTAINER_LIMITATION_MEMORY, 9 REASON_RECONCILIATION, 10 REASON_AGENT_DISCONNECTED, 11 REASON_AGENT_REMOVED,
  12 REASON_AGENT_RESTARTED, 13 REASON_AGENT_UNKNOWN, 14 REASON_TASK_INVALID, 15 REASON_TASK_UNAUTHORIZED, 16 REASON_TASK_UNKNOWN,
  17 REASON_CONTAINER_PREEMPTED, 18 REASON_RESOURCES_UNKNOWN, 19 REASON_CONTAINER_LIMITATION, 20 REASON_CONTAINER_LIMITATION_DISK,
  21 REASON_CONTAINER_LAUNCH_FAILED, 22 REASON_CONTAINER_UPDATE_FAILED, 23 REASON_EXECUTOR_REGISTRATION_TIMEOUT,
  24 REASON_EXECUTOR_REREGISTRATION_TIMEOUT, 25 REASON_TASK_GROUP_INVALID, 26 REASON_TASK_GROUP_UNAUTHORIZED,
  27 REASON_IO_SWITCHBOARD_EXITED, 28 REASON_TASK_CHECK_STATUS_UPDATED, 29 REASON_TASK_HEALTH_CHECK_STATUS_UPDATED,
  30 REASON_TASK_KILLED_DURING_LAUNCH, 31 REASON_AGENT_REMOVED_BY_OPERATOR, 32 REASON_AGENT_REREGISTERED,
  33 REASON_MAX_COMPLETION_TIME_REACHED
CheckStatus.Command: 1 exit_code int32
CheckStatus.Http: 1 status_code uint32
CheckStatus.Tcp: 1 succeeded bool
CheckStatus: 1 type CheckType, 2 command CheckStatus.Command, 3 http CheckStatus.Http, 4 tcp CheckStatus.Tcp
ContainerStatus: 1 network_infos NetworkInfo[], 3 executor_pid uint32, 4 container_id ContainerID
TaskStatus: 1 task_id! TaskID, 2 state! TaskState, 3 data bytes, 4 message, 5 agent_id AgentID, 6 timestamp double,
  7 executor_id ExecutorID, 8 healthy bool, 9 source StatusSource, 10 reason StatusReason, 11 uuid bytes, 12 labels Labels,
  13 container_status ContainerStatus, 14 unreachable_time TimeInfo, 15 check_status CheckStatus

OperationType = 0 UNKNOWN, 1 LAUNCH, 2 RESERVE, 3 UNRESERVE, 4 CREATE, 5 DESTROY, 6 LAUNCH_GROUP, 11 GROW_VOLUME, 12 SHRINK_VOLUME,
  13 CREATE_DISK, 14 DESTROY_DISK
Operation.Launch: 1 task_infos TaskInfo[]
Operation.LaunchGroup: 1 executor! ExecutorInfo, 2 task_group! TaskGroupInfo
Operation.Resources: 1 resources Resource[]
Operation.Volumes: 1 volumes Resource[]
Operation: 1 type OperationType, 2 launch Operation.Launch, 3 reserve Operation.Resources, 4 unreserve Operation.Resources,
  5 create Operation.Volumes, 6 destroy Operation.Volumes, 7 launch_group Operation.LaunchGroup, 12 id OperationID
OperationState = 0 OPERATION_UNSUPPORTED, 1 OPERATION_PENDING, 2 OPERATION_FINISHED, 3 OPERATION_FAILED, 4 OPERATION_ERROR,
  9 OPERATION_UNKNOWN
UUID: 1 value! bytes
OperationStatus: 1 operation_id OperationID, 2 state! OperationState, 3 message, 4 converted_resources Resource[], 5 uuid UUID,
  6 agent_id AgentID
Filters: 1 refuse_seconds double
Offer: 1 id! OfferID, 2 framework_id! FrameworkID, 3 agent_id! AgentID, 4 hostname!, 5 resources Resource[], 6 executor_ids ExecutorID[],
  7 attributes Attribute[], 8 url URL, 9 unavailability Unavailability, 10 allocation_info Resource.AllocationInfo, 11 domain DomainInfo
InverseOffer: 1 id! OfferID, 2 url URL, 3 framework_id! FrameworkID, 4 agent_id AgentID, 5 unavailability! Unavailability,
  6 resources Resource[]

scheduler.Call.Type = 0 UNKNOWN, 1 SUBSCRIBE, 2 TEARDOWN, 3 ACCEPT, 4 DECLINE, 5 REVIVE, 6 KILL, 7 SHUTDOWN, 8 ACKNOWLEDGE, 9 RECONCILE,
  10 MESSAGE, 11 REQUEST, 12 SUPPRESS, 13 ACCEPT_INVERSE_OFFERS, 14 DECLINE_INVERSE_OFFERS, 15 ACKNOWLEDGE_OPERATION_STATUS,
  16 RECONCILE_OPERATIONS, 17 UPDATE_FRAMEWORK
scheduler.Call.Subscribe: 1 framework_info! FrameworkInfo, 2 suppressed_roles string[]
scheduler.Call.Accept: 1 offer_ids OfferID[], 2 operations Operation[], 3 filters Filters
scheduler.Call.Decline: 1 offer_ids OfferID[], 2 filters Filters
scheduler.Call.InverseOffers: 1 inverse_offer_ids OfferID[], 2 filters Filters
scheduler.Call.Roles: 1 roles string[]
scheduler.Call.Kill: 1 task_id! TaskID, 2 agent_id AgentID, 3 kill_policy KillPolicy
scheduler.Call.Shutdown: 1 executor_id! ExecutorID, 2 agent_id! AgentID
scheduler.Call.Acknowledge: 1 agent_id! AgentID, 2 task_id! TaskID, 3 uuid! bytes
scheduler.Call.Task: 1 task_id! TaskID, 2 agent_id AgentID
scheduler.Call.Reconcile: 1 tasks scheduler.Call.Task[]
scheduler.Call.AcknowledgeOperation: 1 agent_id AgentID, 3 uuid! bytes, 4 operation_id! OperationID
scheduler.Call.Operation: 1 operation_id! OperationID, 2 agent_id AgentID
scheduler.Call.ReconcileOperations: 1 operations scheduler.Call.Operation[]
scheduler.Call.Request: 1 requests Request[]
scheduler.Message: 1 agent_id! AgentID, 2 executor_id! ExecutorID, 3 data! bytes
scheduler.Call: 1 framework_id FrameworkID, 2 type scheduler.Call.Type, 3 subscribe scheduler.Call.Subscribe,
  4 accept scheduler.Call.Accept, 5 decline scheduler.Call.Decline, 6 kill scheduler.Call.Kill, 7 shutdown scheduler.Call.Shutdown,
  8 acknowledge scheduler.Call.Acknowledge, 9 reconcile scheduler.Call.Reconcile, 10 message scheduler.Message,
  11 request scheduler.Call.Request, 13 accept_inverse_offers scheduler.Call.InverseOffers,
  14 decline_inverse_offers scheduler.Call.InverseOffers, 15 revive scheduler.Call.Roles, 16 suppress scheduler.Call.Roles,
  17 acknowledge_operation_status scheduler.Call.AcknowledgeOperation, 18 reconcile_operations scheduler.Call.ReconcileOperations,
  19 update_framework scheduler.Call.Subscribe

scheduler.Event.Type = 0 UNKNOWN, 1 SUBSCRIBED, 2 OFFERS, 3 RESCIND, 4 UPDATE, 5 MESSAGE, 6 FAILURE, 7 ERROR, 8 HEARTBEAT, 9 INVERSE_OFFERS,
  10 RESCIND_INVERSE_OFFER, 11 UPDATE_OPERATION_STATUS
scheduler.Event.Subscribed: 1 framework_id! FrameworkID, 2 heartbeat_interval_seconds double, 3 master_info MasterInfo
scheduler.Event.Offers: 1 offers Offer[]
scheduler.Event.InverseOffers: 1 inverse_offers InverseOffer[]
scheduler.Event.Rescind: 1 offer_id! OfferID
scheduler.Event.RescindInverseOffer: 1 inverse_offer_id! OfferID
scheduler.Event.Update: 1 status! TaskStatus
scheduler.Event.UpdateOperation: 1 status! OperationStatus
scheduler.Event.Failure: 1 agent_id AgentID, 2 executor_id ExecutorID, 3 status int32
scheduler.Event.Error: 1 message!
scheduler.Event: 1 type scheduler.Event.Type, 2 subscribed scheduler.Event.Subscribed, 3 offers scheduler.Event.Offers,
  4 rescind scheduler.Event.Rescind, 5 update scheduler.Event.Update, 6 message scheduler.Message, 7 failure scheduler.Event.Failure,
  8 error scheduler.Event.Error, 9 inverse_offers scheduler.Event.InverseOffers,
  10 rescind_inverse_offer scheduler.Event.RescindInverseOffer, 11 update_operation_status scheduler.Event.UpdateOperation

executor.Call.Type = 0 UNKNOWN, 1 SUBSCRIBE, 2 UPDATE, 3 MESSAGE, 4 HEARTBEAT
executor.Call.Update: 1 status! TaskStatus
executor.Call.Subscribe: 1 unacknowledged_tasks TaskInfo[], 2 unacknowledged_updates executor.Call.Update[]
executor.Call.Message: 2 data! bytes
executor.Call: 1 executor_id! ExecutorID, 2 framework_id! FrameworkID, 3 type executor.Call.Type, 4 subscribe executor.Call.Subscribe,
  5 update executor.Call.Update, 6 message executor.Call.Message
executor.Event.Type = 0 UNKNOWN, 1 SUBSCRIBED, 2 LAUNCH, 3 KILL, 4 ACKNOWLEDGED, 5 MESSAGE, 6 ERROR, 7 SHUTDOWN, 8 LAUNCH_GROUP, 9 HEARTBEAT
executor.Event.Subscribed: 1 executor_info! ExecutorInfo, 2 framework_info! FrameworkInfo, 3 agent_info! AgentInfo,
  4 container_id ContainerID
executor.Event.Launch: 1 task! TaskInfo
executor.Event.LaunchGroup: 1 task_group! TaskGroupInfo
executor.Event.Kill: 1 task_id! TaskID, 2 kill_policy KillPolicy
executor.Event.Acknowledged: 1 task_id! TaskID, 2 uuid! bytes
executor.Event.Message: 1 data! bytes
executor.Event.Error: 1 message!
executor.Event: 1 type executor.Event.Type, 2 subscribed executor.Event.Subscribed, 3 acknowledged executor.Event.Acknowledged,
  4 launch executor.Event.Launch, 5 kill executor.Event.Kill, 6 message executor.Event.Message, 7 error executor.Event.Error,
  8 launch_group executor.Event.LaunchGroup
`;
